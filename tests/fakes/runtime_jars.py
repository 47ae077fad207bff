"""JARs for the fake in `runtime_cluster.py`, like those of a build of `tests/integration/runtime/application/`."""

from pathlib import Path

from aether_infra.applications.packing import pack_jar

FAILURE = (
    "Unexpected slice loading error: java.lang.reflect.InvocationTargetException\n"
    "\tat java.base/java.lang.reflect.Method.invoke(Method.java:565)\n"
    "Caused by: java.lang.IllegalStateException: this version cannot start\n"
)


def write_application(
    directory: Path, name: str = "ping", version: str = "1.0.0", *, envelope: str = "1000", code: str = ""
) -> list[Path]:
    """Write an application that serves `GET /NAME`, and return its JARs. Version 0.0.0 cannot start."""
    artifact = f"com.example:{name}-ping:{version}"
    manifest = (
        f"Envelope-Version: {envelope}\nSlice-Artifact: {artifact}\nSlice-Class: example.ping.PingFactory\n"
    )
    slice_files = {
        "META-INF/MANIFEST.MF": manifest,
        "META-INF/slice/Ping.manifest": f"route.0.method=GET\nroute.0.path=/{name}\nroute.0.security=authenticated\n",
        "example/ping/Ping.class": code,
        **({"fail": FAILURE} if version == "0.0.0" else {}),
    }
    blueprint = f'id = "com.example:{name}:{version}"\n[[slices]]\nartifact = "{artifact}"\ninstances = 3\n'
    jars = {
        directory / f"{name}-ping-{version}.jar": slice_files,
        directory / f"{name}-{version}-blueprint.jar": {"META-INF/blueprint.toml": blueprint},
    }
    for path, files in jars.items():
        path.write_bytes(pack_jar({entry: text.encode() for entry, text in files.items()}))
    return list(jars)
