"""A new export deletes only the files that the previous one wrote, and that nothing reads any more."""

from pathlib import Path

from aether_infra.export.stale_files import delete_stale_files


def read_files(*names: str) -> str:
    return "".join(f'x = file("${{path.module}}/files/{name}")\n' for name in names)


def test_only_our_unused_files_are_deleted(tmp_path: Path) -> None:
    (tmp_path / "files").mkdir()
    for name in ("old.sh", "kept.sh", "shared.sh", "own.txt"):
        (tmp_path / "files" / name).touch()
    main = tmp_path / "main.tf"
    main.write_text(read_files("old.sh", "kept.sh", "shared.sh", "missing.sh", "../team.tf"), "utf-8")
    (tmp_path / "team.tf").write_text(read_files("shared.sh"), "utf-8")
    with delete_stale_files([main, tmp_path / "new.tf"]):
        main.write_text(read_files("kept.sh"), "utf-8")
    assert {path.name for path in tmp_path.glob("files/*")} == {"kept.sh", "shared.sh", "own.txt"}
    assert (tmp_path / "team.tf").exists()
