"""The main job with an installed Python client. Arguments: its folder, a circuit's files, a name."""

import json
import sys
from pathlib import Path

import pytest
import zkpnet

installed, files, name = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
assert Path(zkpnet.__file__).is_relative_to(installed), zkpnet.__file__
assert Path(zkpnet.__file__).with_name("py.typed").is_file()


def read(file):
    return json.loads((files / file).read_text())


client = zkpnet.Client()
client.add_circuit(name, wasm=files / "own.wasm", zkey=files / "circuit.zkey")
key, public = read("verification_key.json"), read("public.json")

result = client.full_prove(read("input.json"), name)
assert result["publicSignals"] == public
assert zkpnet.verify_proof(key, public, result["proof"])

task_id = client.submit({"circuit": name, "witness": files / "circuit.wtns"})
assert list(client.events(task_id))[-1]["data"]["status"] == "completed"
assert zkpnet.verify_proof(key, public, client.proof(task_id)["proof"])

# A busy coordinator leaves the check to the worker.
with pytest.raises((zkpnet.ApiError, zkpnet.TaskFailed), match="assertion failed"):
    client.full_prove(read("bad_input.json"), name)
