#!/usr/bin/env python3
"""Adds today's public Rust items to tests/fixtures/surface/rust.rs. Its README has the steps.

    scripts/release/rust-surface.py FOLDER

The folder has rustdoc's JSON for all our crates, so that re-exports can be followed between them.
"""

import json
import re
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FIXTURE = Path(__file__).resolve().parents[2] / "tests/fixtures/surface/rust.rs"
MARK = "// scripts/release/rust-surface.py writes the rest.\n"
PUBLIC = ["zkpnet", *(f"zkpnet_{it}" for it in "prover circom groth16 witness export ledger planted".split())]
# For the bounds whose paths the tests cannot import. The compiler names any further one.
REPLACEMENTS = {
    "serde_core::": "serde::",
    "actix::ToEnvelope": "actix::dev::ToEnvelope",
    "<E: pairing::MultiMillerLoop>() {": "() { type E = bls12_381::Bls12;",
}

Json = dict[str, Any]
crates: dict[str, Json] = {}
definitions: dict[tuple[str, ...], "Item"] = {}
# The paths that the fixture already has. They stay in it, even if they are hidden.
listed: set[str] = set()
public_paths: dict["Item", str] = {}


@dataclass(frozen=True)
class Item:
    crate: str
    id: int

    def __getitem__(self, key: str) -> Any:
        return crates[self.crate]["index"][str(self.id)][key]

    def all(self, ids: list[int | None]) -> list["Item"]:
        return [Item(self.crate, it) for it in ids if str(it) in crates[self.crate]["index"] and it is not None]

    def resolve(self, id: int) -> "Item | None":
        """The item that this one refers to, unless it is a dependency's."""
        summary = crates[self.crate]["paths"].get(str(id), {"kind": "", "path": []})
        return next(iter(self.all([id])), definitions.get((summary["kind"], *summary["path"])))

    def counts_as(self, path: str) -> bool:
        return path in listed or "doc(hidden)" not in str(self["attrs"])


def exports(module: Item, path: str) -> Iterator[tuple[str, Item | None]]:
    for item in module.all(module["inner"]["module"]["items"]):
        use = item["inner"].get("use")
        name, target = (use["name"], item.resolve(use["id"])) if use else (item["name"], item)
        if use and use["is_glob"] and target:
            yield from exports(target, path)
        elif item["visibility"] == "public" and all(it.counts_as(f"{path}::{name}") for it in (item, target) if it):
            yield name, target


def walk(item: Item, path: str) -> Iterator[tuple[str, Item]]:
    yield path, item
    if "module" in item["inner"]:
        for name, target in sorted(exports(item, path), key=lambda it: it[0]):
            if target:
                yield from walk(target, f"{path}::{name}")


def source(item: Item, node: Any, separator: str = ", ") -> str:
    """A type, a bound or a generic parameter, as Rust."""
    match node:
        case None | str():
            return node or ""
        case list():
            return separator.join(source(item, it) for it in node)
        case {"id": id, "args": arguments}:
            if own := item.resolve(id):
                return public_paths[own] + source(item, arguments)
            # rustdoc gives the path of the definition, whose inner modules are often private.
            crate, *modules, name = crates[item.crate]["paths"][str(id)]["path"]
            home = f"std::{modules[0]}" if crate in ("core", "alloc", "std") else crate
            return f"{home}::{name}{source(item, arguments)}"
        case {"trait_bound": {"trait": trait, "modifier": modifier}}:
            return ("?" if modifier == "maybe" else "") + source(item, trait)
        case {"impl_trait": bounds}:
            return f"(impl {source(item, bounds, ' + ')})"
        case {"dyn_trait": {"traits": traits}}:
            return f"(dyn {source(item, [it['trait'] for it in traits], ' + ')})"
        case {"borrowed_ref": it}:
            return f"&{it['lifetime'] + ' ' if it['lifetime'] else ''}{'mut ' * it['is_mutable']}{source(item, it['type'])}"
        case {"tuple": parts}:
            return f"({source(item, parts)})"
        case {"slice": element}:
            return f"[{source(item, element)}]"
        case {"array": it}:
            return f"[{source(item, it['type'])}; {it['len']}]"
        case {"qualified_path": it}:
            return f"{source(item, it['self_type'])}::{it['name']}"
        case {"angle_bracketed": it}:
            return f"<{source(item, it['args'] + it['constraints'])}>"
        case {"parenthesized": it}:
            return f"({source(item, it['inputs'])}) -> {source(item, it['output'])}".removesuffix(" -> ")
        case {"name": name, "binding": {"equality": value}}:
            return f"{name} = {source(item, value)}"
        case {"name": name, "kind": {"const": it}}:
            return f"const {name}: {source(item, it['type'])}"
        case {"name": name, "kind": {"type": it} | {"lifetime": it}} | {"bound_predicate": {"type": name} as it}:
            return f"{source(item, name)}: {source(item, it.get('bounds'), ' + ')}".removesuffix(": ")
        case {"const": it}:
            return str(it["expr"])
    [value] = node.values()
    return source(item, value)


def parameters(*generics: Json) -> list[Json]:
    named = [it for part in generics for it in part["params"] if not it["name"].startswith("impl ")]
    return sorted(named, key=lambda it: "lifetime" not in it["kind"])


def turbofish(generics: Json) -> str:
    names = [it["name"] for it in parameters(generics) if "lifetime" not in it["kind"]]
    return f"::<{', '.join(names)}>" if names else ""


def generic(item: Item, generics: list[Json], arguments: list[str], body: str) -> str:
    head = f"<{source(item, parameters(*generics))}>".removeprefix("<>")
    bounds = source(item, [it for part in generics for it in part["where_predicates"]])
    return f"generic! {{ {head}({', '.join(arguments)}) {bounds and f'where {bounds} '}{{ {body}; }} }}"


def fields(item: Item, path: str) -> list[str]:
    """The fields of a struct or a variant, after `..` if it may have others."""
    [inner] = item["inner"].values()
    [kind] = inner["kind"].values() if isinstance(inner["kind"], dict) else [[]]
    ids = kind if isinstance(kind, list) else kind["fields"] + [None] * kind["has_stripped_fields"]
    names = [it["name"] for it in item.all(ids) if it.counts_as(f"{path}::{it['name']}")]
    return [".."] * (len(names) < len(ids) or "non_exhaustive" in item["attrs"]) + names


def shape(item: Item, path: str) -> Iterator[str]:
    if inner := item["inner"].get("enum"):
        variants = [f"{it['name']}({' '.join(fields(it, path))})".removesuffix("()") for it in item.all(inner["variants"])]
        macro, names = "variants", [".."] * ("non_exhaustive" in item["attrs"]) + variants
    elif inner := item["inner"].get("struct"):
        macro, names = "fields", fields(item, path)
    if not inner or names == [".."]:
        return
    if arguments := turbofish(inner["generics"]):
        yield generic(item, [inner["generics"]], [f"it: {path}{arguments}"], f"{macro}! {{ it in {path}: {' '.join(names)} }}")
    else:
        yield f"{macro}! {{ {path}: {' '.join(names)} }}"


def blocks(item: Item, path: str) -> Iterator[tuple[str, Json, list[Item]]]:
    """The type, the generics and the members of a trait, or of each inherent `impl`."""
    [(kind, inner)] = item["inner"].items()
    if kind == "trait":
        own = {"name": "It", "kind": {"type": {"bounds": path + turbofish(inner["generics"])}}}
        yield "It", inner["generics"] | {"params": [own, *inner["generics"]["params"]]}, item.all(inner["items"])
    elif kind in ("struct", "enum"):
        for impl in item.all(inner["impls"]):
            if not (block := impl["inner"]["impl"])["trait"]:
                shown = [it for it in item.all(block["items"]) if impl.counts_as(f"{path}::{it['name']}")]
                arguments = source(item, block["for"]["resolved_path"]["args"]) if turbofish(inner["generics"]) else ""
                yield path + arguments, block["generics"], shown


def members(item: Item, path: str) -> Iterator[str]:
    plain: dict[str, list[str]] = {}
    for owner, generics, block in blocks(item, path):
        of_generic = []
        for member in (it for it in block if it.counts_as(f"{path}::{it['name']}") and "assoc_type" not in it["inner"]):
            function, name = member["inner"].get("function"), member["name"]
            if function and any("lifetime" not in it["kind"] for it in function["generics"]["params"]):
                yield call(item, function, generics, f"<{owner}>::{name}").replace("Self", owner)
            elif turbofish(generics):
                of_generic.append(name)
            else:
                plain.setdefault(owner, []).append(name)
        if of_generic:
            yield generic(item, [generics], [], f"members! {{ in {owner}: {' '.join(of_generic)} }}")
    yield from (f"members! {{ {owner}: {' '.join(names)} }}" for owner, names in plain.items())


def call(item: Item, function: Json, outer: Json, path: str) -> str:
    """A generic function cannot be named without its types, so this calls it."""
    inputs = function["sig"]["inputs"]
    typed = {place: f"a{place}: {source(item, it)}" for place, (_, it) in enumerate(inputs) if "impl_trait" in str(it)}
    values = ", ".join(f"a{place}" if place in typed else "any()" for place in range(len(inputs)))
    return generic(item, [outer, function["generics"]], list(typed.values()), f"{path}{turbofish(function['generics'])}({values})")


def paths_in(text: str) -> set[str]:
    lists = re.findall(r"! \{ (?:it in |in )?(zkpnet[\w:]*)(?:<[^{}]*>)?: ([^}]*)\}", " ".join(text.split()))
    lists += re.findall(r"\{\s<(zkpnet[\w:]*)[^{}]*?>::(\w+)", text)
    return {f"{path}::{name}" for path, names in lists for name in re.findall(r"\w+", names)}


def main(folder: Path) -> None:
    for file in folder.glob("zkpnet*.json"):
        crates[file.stem] = json.loads(file.read_text())
        for id, summary in crates[file.stem]["paths"].items():
            if summary["crate_id"] == 0 and id in crates[file.stem]["index"]:
                definitions[summary["kind"], *summary["path"]] = Item(file.stem, int(id))
    head, old = FIXTURE.read_text().split(MARK)
    listed.update(paths_in(old))
    described = {path.rpartition("::")[0] for path in listed}
    found = [it for name in PUBLIC for it in walk(Item(name, crates[name]["root"]), name)]
    for path, item in sorted(found, key=lambda it: (it[0] not in described, len(it[0]))):
        public_paths.setdefault(item, path)
    lines = []
    for path, item in found:
        if "module" in item["inner"]:
            lines.append(f"module! {{ {path}: {' '.join(sorted(dict(exports(item, path))))} }}")
        elif path in described or path == public_paths[item]:
            lines += [*shape(item, path), *members(item, path)]
    for unusable, usable in REPLACEMENTS.items():
        lines = [it.replace(unusable, usable) for it in lines]
    new = "".join(textwrap.fill(it, 100, break_long_words=False, break_on_hyphens=False) + "\n" for it in lines)
    if lost := listed - paths_in(new):
        sys.exit(f"the fixture would lose: {' '.join(sorted(lost))}")
    FIXTURE.write_text(head + MARK + new)


if __name__ == "__main__":
    main(Path(sys.argv[1])) if len(sys.argv) == 2 else sys.exit(__doc__)
