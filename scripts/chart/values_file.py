# SPDX-License-Identifier: Apache-2.0
"""values.yaml read with its comments: what the schema and the table of values are made of."""
import json
import pathlib
import re

import jsonschema
import yaml

TYPES = yaml.safe_load((pathlib.Path(__file__).parent / "types.yaml").read_text())
KEY = re.compile(r"^( *)([A-Za-z][A-Za-z0-9]*):")


def read_comments(text):
    """(path, ...) -> (description, schema fragment) of each key below a "# --" line."""
    comments, path, description, fragment = {}, [], None, {}
    for line in text.splitlines():
        stripped = line.strip()
        if stripped.startswith("# -- "):
            description = stripped[5:]
        elif stripped.startswith("# @schema "):
            fragment = yaml.safe_load(stripped[10:])
        elif match := KEY.match(line):
            path[len(match[1]) // 2:] = [match[2]]
            if description is not None:
                comments[tuple(path)] = (description, fragment)
            description, fragment = None, {}
    return comments


def type_of(value):
    for python, name in ((bool, "boolean"), (int, "integer"), (str, "string")):
        if isinstance(value, python):
            return name
    raise ValueError(f"the type of {value!r} must be said by @schema")


def may_be_empty(schema):
    return any(map(jsonschema.Draft7Validator(schema).is_valid, (None, "", [], {})))


class ValuesFile:
    def __init__(self, path):
        text = pathlib.Path(path).read_text()
        self.chart = pathlib.Path(path).parent
        self.values = yaml.safe_load(text)
        self.comments = read_comments(text)

    def leaves(self):
        """(path, default, description) of each value that may be set by itself, in the order of the file."""
        def walk(value, path):
            if self.is_group(value, path):
                for key, inner in value.items():
                    yield from walk(inner, (*path, key))
            else:
                if path not in self.comments:
                    raise ValueError(f"{'.'.join(path)} has no '# --' line")
                yield path, value, self.comments[path][0]
        return walk(self.values, ())

    def is_group(self, value, path):
        return isinstance(value, dict) and "$ref" not in self.comments.get(path, ("", {}))[1]

    def schema(self):
        return {"$schema": "http://json-schema.org/draft-07/schema#", "title": f"Values of the chart {self.chart.name}",
                **self._schema_of(self.values, ())}

    def _schema_of(self, value, path):
        description, fragment = self.comments.get(path, (None, {}))
        said = {"description": description} if description else {}
        if self.is_group(value, path):
            properties = {key: self._schema_of(inner, (*path, key)) for key, inner in value.items()}
            # Helm takes a key away that is set to null; templates read that as empty.
            required = [key for key, inner in properties.items() if self.is_group(value[key], (*path, key)) or not may_be_empty(inner)]
            return {**said, "type": "object", "additionalProperties": False, **fragment, "required": required, "properties": properties}
        if "$ref" in fragment:
            return {**said, **TYPES[fragment["$ref"]]}
        typed = {} if fragment.keys() & {"type", "enum"} else {"type": type_of(value)}
        return {**said, **typed, **fragment}


def one_property_a_line(schema, indent=0):
    """JSON that people can read and compare: nested maps of values are indented, the schema of one value is a line."""
    if "properties" not in schema or "description" in schema and "examples" in schema:
        return json.dumps(schema)
    pad = " " * (indent + 2)
    lines = [f"{pad}{json.dumps(key)}: {json.dumps(value)}" for key, value in schema.items() if key != "properties"]
    inner = ",\n".join(f"{pad}  {json.dumps(key)}: {one_property_a_line(value, indent + 4)}" for key, value in schema["properties"].items())
    return "{\n" + ",\n".join([*lines, f'{pad}"properties": {{\n{inner}\n{pad}}}']) + "\n" + " " * indent + "}"


def table(values_file):
    """The leaves as Markdown."""
    rows = ["| value | default | meaning |", "| --- | --- | --- |"]
    for path, default, description in values_file.leaves():
        shown = json.dumps(default).replace("|", "\\|")
        rows.append(f"| `{'.'.join(path)}` | `{shown}` | {description.replace('|', chr(92) + '|')} |")
    return "\n".join(rows)
