<?xml version="1.0" encoding="UTF-8"?>
<!-- Aether's own layout walks the stack for every line, and a lost link logs a warning for every message. -->
<Configuration status="WARN">
    <Appenders>
        <Console name="Console" target="SYSTEM_OUT">
            <PatternLayout pattern="%d{HH:mm:ss.SSS} [%t] %-5level %c{1.} [rid=%X{requestId}] - %msg%n"/>
        </Console>
        <Console name="JsonConsole" target="SYSTEM_OUT">
            <JsonTemplateLayout eventTemplateUri="classpath:EcsLayout.json">
                <EventTemplateAdditionalField key="requestId" value="${ctx:requestId}"/>
            </JsonTemplateLayout>
        </Console>
    </Appenders>
    <Loggers>
        <Root level="info">
            <AppenderRef ref="${sys:log4j2.appender:-Console}"/>
        </Root>
        <Logger name="io.netty" level="warn"/>
        <Logger name="org.pragmatica.aether.audit" level="warn"/>
        <Logger name="org.pragmatica.aether.trace" level="warn"/>
        <Logger name="org.pragmatica.consensus.net.quic.QuicClusterNetwork">
            <BurstFilter level="warn" rate="2" maxBurst="100"/>
        </Logger>
        <Logger name="org.pragmatica.dht.DHTAntiEntropy">
            <BurstFilter level="warn" rate="1" maxBurst="10"/>
        </Logger>
        <!-- This class prints every setting that is changed at run time, with its value, and each of our test writes. -->
        <Logger name="org.pragmatica.aether.api.DynamicConfigManager" level="warn"/>
        <!-- This class prints the host of a datasource, which it can confuse with a part of the password in the URL. -->
        <Logger name="org.pragmatica.aether.resource.db.DatasourceConnectionProviderInstance" level="warn"/>
    </Loggers>
</Configuration>
