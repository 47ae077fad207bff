<?xml version="1.0" encoding="UTF-8"?>
<!-- What the scripts put into the node's JAR: the Netty modules that Aether depends on, and a JDBC driver. -->
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>

    <groupId>infra.aether</groupId>
    <artifactId>node-netty</artifactId>
    <version>1</version>
    <packaging>pom</packaging>

    <properties>
        <!-- The newest 4.2 version. The upper bound also excludes the previews of 4.3. -->
        <netty.version>[4.2.22.Final,4.2.9999)</netty.version>
        <jdbc.version>[42.7.8,42.7.9999)</jdbc.version>
    </properties>

    <dependencies>
        <dependency>
            <groupId>io.netty</groupId>
            <artifactId>netty-all</artifactId>
            <version>${netty.version}</version>
        </dependency>
        <dependency>
            <groupId>io.netty</groupId>
            <artifactId>netty-codec-http3</artifactId>
            <version>${netty.version}</version>
        </dependency>
        <dependency>
            <groupId>org.postgresql</groupId>
            <artifactId>postgresql</artifactId>
            <version>${jdbc.version}</version>
        </dependency>
    </dependencies>
</project>
