"""The scenario of `tests/integration/service/`, and which of its steps proves each row of the table of features."""

from pathlib import Path

from steps import AnyStep, Roll, Step, Stress

FEATURES = {
    "HTTP routes with API keys": "routes",
    "Routes that require a role": "roles",
    "JSON Web Tokens": "jwt",
    "WebSockets": "websockets",
    "Calls between slices": "calls",
    "Messages over 1 MiB between nodes": "large_messages",
    "Publish and subscribe": "events",
    "Stream publishers": "stream_publishers",
    "Streams of the management API": "api_streams",
    "`@Sql` and transactions": "jdbc",
    "Migrations": "migration",
    "`@PgSql`": "own_driver",
    "The JDK's HTTP client": "jdk_client",
    "`@Http`": "http_client",
    "Interceptors": "interceptors",
    "Settings in `resources.toml`": "blueprint_tables",
    "Scheduled tasks": "schedules",
}


def list_steps(jdbc: Path, own_driver: Path) -> list[AnyStep]:
    """The steps, given the two stacks. Those that harm the cluster come last."""

    def checks(names: str) -> list[Stress]:
        return list(map(Stress, names.split()))

    return [
        Step.START,
        *checks("routes roles websockets calls events jdk_client keys"),
        *checks("http_client interceptors stream_publishers create_stream wrong_ca replace_client_key"),
        Roll(to=jdbc),
        *checks("api_streams migration jdbc failover start_without_database"),
        Roll(to=own_driver),
        *checks("jwt own_driver failover blueprint_tables large_messages schedules"),
    ]
