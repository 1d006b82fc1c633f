"""Checks rendered objects against the schemas of Kubernetes, and prints them as JSON."""

import json
import pathlib
import sys

import kubernetes_validate
import yaml

objects = [it for it in yaml.safe_load_all(pathlib.Path(sys.argv[1]).read_text()) if it]
for it in objects:
    if not it["apiVersion"].startswith(("keda.sh/", "monitoring.coreos.com/", "traefik.io/")):
        kubernetes_validate.validate(it, kubernetes_validate.latest_version(), strict=True)
print(json.dumps({f"{it['kind']}/{it['metadata']['name']}": it for it in objects}))
