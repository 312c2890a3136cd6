# SPDX-License-Identifier: Apache-2.0
"""Prints the ctest entry of each test class in the given modules, for CMakeLists.txt.

A line is `MODULE CLASS LABEL TIMEOUT ALONE`. The modules are parsed and not imported, so that
configuring a build runs none of their code and needs none of their packages.
"""

import ast
import sys
from pathlib import Path

from gg_cluster import CTest


def has_tests(definition, all_classes):
    """Returns whether a class defines or inherits a test method."""
    if any(isinstance(node, ast.FunctionDef) and node.name.startswith("test") for node in definition.body):
        return True
    bases = {ast.unparse(base).rpartition(".")[2] for base in definition.bases}
    others = [other for other in all_classes if other is not definition]
    return any(has_tests(other, others) for other in others if other.name in bases)


def settings_of(definition):
    for decorator in definition.decorator_list:
        if isinstance(decorator, ast.Call) and ast.unparse(decorator.func).endswith("CTest"):
            assert not decorator.args, f"{definition.name}: CTest takes only keyword arguments"
            return CTest(**{keyword.arg: ast.literal_eval(keyword.value) for keyword in decorator.keywords})
    return CTest()


def main():
    module_of = {}
    for path in map(Path, sys.argv[1:]):
        for node in ast.parse(path.read_bytes(), path).body:
            if isinstance(node, ast.ClassDef):
                module_of[node] = path.stem
    for definition, module in module_of.items():
        settings = settings_of(definition)
        if settings.label and has_tests(definition, module_of):
            print(module, definition.name, settings.label, settings.timeout, settings.alone)


if __name__ == "__main__":
    main()
