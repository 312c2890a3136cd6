# SPDX-License-Identifier: Apache-2.0
"""The extras, the tests' pins, the manual and the adapters' warning agree on the versions of the frameworks."""

import re
from types import ModuleType, SimpleNamespace

import pytest
from script_cluster import ROOT

from gossipgrad._adapter import member


@pytest.mark.parametrize("name", member.TESTED_VERSIONS)
def test_all_places_state_one_range(name):
    oldest, newest = member.TESTED_VERSIONS[name]
    assert set(re.findall(rf'"{name}>=(.*?)"', (ROOT / "pyproject.toml").read_text())) == {oldest}
    assert f"\n{name}=={newest}." in (ROOT / "scripts/requirements/torch.txt").read_text()
    assert f"| `{name}` | {oldest} to {newest} |" in (ROOT / "docs/install.md").read_text()


@pytest.mark.parametrize(
    ("name", "version", "warns"),
    [
        ("transformers", "5.7.2", True),
        ("transformers", "5.14.0.dev0", False),
        ("transformers", "5.100.0", True),
        ("lightning.pytorch", "2.6.6", False),
        ("pytorch_lightning", "2.4.0", False),
    ],
)
def test_only_a_version_outside_the_range_warns(monkeypatch, capsys, name, version, warns):
    monkeypatch.setattr(member, "world", SimpleNamespace(is_main=True))
    framework = ModuleType(name)
    framework.__version__ = version
    member.check_version(framework)
    assert (f"not {version}" in capsys.readouterr().err) == warns
