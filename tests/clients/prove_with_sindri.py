"""Proves with Sindri's own client, and reads everything that it offers about the proof.

Arguments: the service's URL, an API key, a circuit and a file with its inputs.
"""

import sys

from sindri import Sindri

url, key, circuit, inputs = sys.argv[1:]
client = Sindri(key, base_url=url)
labels = {"order": "4711"}
with open(inputs) as file:
    proof_id = client.prove_circuit(circuit, file.read(), perform_verify=True, meta=labels)

proof = client.get_proof(proof_id)
assert proof["status"] == "Ready" and proof["verified"] is True, proof
assert proof["meta"] == labels, proof
assert proof["proof"]["protocol"] == "groth16" and proof["verification_key"], proof
assert proof["smart_contract_calldata"], proof
assert client.get_all_circuit_proofs(circuit)[0]["proof_id"] == proof_id
circuit_id = client.get_circuit(circuit)["circuit_id"]
assert circuit_id in [known["circuit_id"] for known in client.get_all_circuits()]
assert "function verifyProof" in client.get_smart_contract_verifier(circuit)
team = client.get_user_team_details()["team"]
assert team["slug"] == proof["team_slug"], team
client.delete_circuit(circuit)
print(",".join(proof["public"]))
