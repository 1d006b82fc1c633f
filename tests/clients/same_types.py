"""Compares the types of the clients with the description of the API.

Arguments: the description, and a file to write. That file is a program in TypeScript, which
compiles only if the types of `clients/js` are those of the description.
"""

import json
import os
import sys
import typing

from zkpnet import types

with open(sys.argv[1]) as file:
    SCHEMAS = json.load(file)["components"]["schemas"]


def fields(schema):
    """The fields of a document by name, and the names of the required ones."""
    if "$ref" in schema:
        return fields(SCHEMAS[schema["$ref"].split("/")[-1]])
    found, required = dict(schema.get("properties", {})), set(schema.get("required", []))
    for part in schema.get("allOf", []):
        found |= fields(part)[0]
        required |= fields(part)[1]
    return found, required


def python_type(schema):
    match schema:
        case {"$ref": path}:
            name = path.split("/")[-1]
            return getattr(types, name, None) or python_type(SCHEMAS[name])
        case {"enum": values}:
            return typing.Literal[*values]
        case {"type": "array", "items": items}:
            return list[python_type(items)]
        case {"type": "object"}:
            return dict[str, python_type(schema.get("additionalProperties", {}))]
    return {"string": str, "integer": int, "boolean": bool, None: typing.Any}[schema.get("type")]


def typescript_type(schema):
    match schema:
        case {"$ref": path}:
            name = path.split("/")[-1]
            return f"own.{name}" if hasattr(types, name) else typescript_type(SCHEMAS[name])
        case {"enum": values}:
            return " | ".join(map(json.dumps, values))
        case {"type": "array", "items": items}:
            return f"{typescript_type(items)}[]"
        case {"type": "object"}:
            values = schema.get("additionalProperties")
            return f"Record<string, {typescript_type(values) if values else 'unknown'}>"
    names = {"string": "string", "integer": "number", "boolean": "boolean", None: "any"}
    return names[schema.get("type")]


program = [
    'import type * as own from "zkpnet";',
    # The usual form `A extends B` would ignore optional fields that are missing.
    "type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2",
    "  ? true : false;",
]
documents = [name for name in vars(types) if name in SCHEMAS]
assert "Task" in documents and len(documents) > 10, documents
for name in documents:
    described, required = fields(SCHEMAS[name])
    if name == "ProveRequest":
        # The name of the circuit is in the path. A batch has it in this field.
        described["circuit"] = {"type": "string"}
        required.add("circuit")
        described["priority"] = {"$ref": "PriorityName"}
    own = getattr(types, name)
    expected = {field: python_type(schema) for field, schema in described.items()}
    if name == "ProveRequest":
        # A witness can also be the body itself.
        expected["witness"] |= bytes | os.PathLike[str]
    found = {field: kind for field, kind in typing.get_type_hints(own).items()}
    assert found == expected, f"{name}: {found} is not {expected}"
    assert own.__required_keys__ == required, f"{name}: {own.__required_keys__} is not {required}"
    kinds = {field: typescript_type(schema) for field, schema in described.items()}
    if name == "ProveRequest":
        kinds["inputs"] = "own.Inputs"
        kinds["witness"] = "own.FileSource"
    members = (f"{field}{'' if field in required else '?'}: {it}" for field, it in kinds.items())
    program.append(f"export const {name}: Same<own.{name}, {{ {'; '.join(members)} }}> = true;")
with open(sys.argv[2], "w") as file:
    file.write("\n".join(program))
