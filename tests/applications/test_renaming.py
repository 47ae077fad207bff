"""A renamed slice calls only renamed slices, and still contains its original."""

import io
import zipfile

from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.applications.jars import read_slice
from aether_infra.applications.renaming import original_jar, rename_slice


def constant(text):
    return b"\1" + len(text).to_bytes(2) + text.encode()


@settings(derandomize=True, max_examples=20, deadline=None)
@given(st.text("ab1", min_size=1, max_size=200), st.sampled_from(["\n", "\r\n"]), st.binary(max_size=50))
def test_only_the_coordinates_change(name, newline, data):
    own, called, other = f"g.h:{name}:1.0.0", f"g.h:{name}-db:1.0.0", f"g.h:{name}-db2:1.0.0"
    manifest = f"Slice-Artifact: {own[:6]}\n {own[6:]}\nSlice-Class: a.F\n"
    files = {
        "META-INF/MANIFEST.MF": manifest.replace("\n", newline),
        "META-INF/dependencies/a.F": newline.join(["[slices]", other, called]),
        "META-INF/SIGNER.SF": "",
        "a/F.class": constant(called) + b"text" + constant(other),
        "data": data + constant(called),
    }
    with zipfile.ZipFile(original := io.BytesIO(), "w") as jar:
        for path, content in files.items():
            jar.writestr(path, content)
    renamed = rename_slice(original.getvalue(), "-own", {called: "-called"})
    assert {*read_slice(renamed, f"{own}-own").dependencies} == {other, f"{called}-called"}
    assert original_jar(renamed) == original_jar(original.getvalue()) == original.getvalue()
    with zipfile.ZipFile(io.BytesIO(renamed)) as jar:
        assert sorted(jar.namelist()) == sorted(files.keys() - {"META-INF/SIGNER.SF"})
        assert jar.read("a/F.class") == constant(f"{called}-called") + b"text" + constant(other)
        assert jar.read("data") == files["data"]
