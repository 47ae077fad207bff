"""A predicted plan ignores exactly the values that `ignore_changes` names."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.review.ignored_changes import apply_ignore_changes, split_path

OLD = {"disk": [{"size": 1}, {"size": 1}], "tags": {"acme.io/team": "a", "acme": "a"}, "pool": {"size": 1}}
NEW = {"disk": [{"size": 2}, {"size": 2}], "tags": {"acme.io/team": "b", "acme": "b"}, "pool": {"size": 2}}


@pytest.mark.parametrize(
    ("paths", "kept"),
    [
        (["disk[1].size"], {"disk": [{"size": 2}, {"size": 1}]}),
        (["disk.0.size"], {"disk": [{"size": 1}, {"size": 2}]}),
        (["disk[0]"], {"disk": [{"size": 1}, {"size": 2}]}),
        (["disk[2].size", "other[0].size"], {}),
        (["pool[0].size"], {"pool": {"size": 1}}),
        (['tags["acme.io/team"]'], {"tags": {"acme.io/team": "a", "acme": "b"}}),
        (["tags.acme"], {"tags": {"acme.io/team": "b", "acme": "a"}}),
        ("all", OLD),
    ],
)
def test_only_the_named_values_are_kept(paths, kept):
    assert apply_ignore_changes(OLD, NEW, paths) == NEW | kept


@given(st.lists(st.integers(min_value=0) | st.text('a0 .[]"\\é')))
def test_every_index_and_key_of_a_path_is_one_step(steps):
    path = "root" + "".join(json.dumps([step], ensure_ascii=False) for step in steps)
    assert split_path(path) == ["root", *steps]
