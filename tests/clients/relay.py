"""Runs a program that uses the API, and makes its life hard.

Arguments: the URL of a node, the API's description, and the program with its arguments. The program
finds this relay in `ZKPNET_SERVER`. The relay passes the program's requests on to the node, and

- loses the first answer to each request, after the node has carried it out;
- says twice that it still checks a circuit whose name begins with `slow`;
- cuts each stream of events after its first event;
- fails if the description lacks the path, a parameter, a field or the answer's status.

`WEBHOOK_MESSAGE` has a message that the node has sent to a webhook, with its secret.
"""

import collections
import contextlib
import http.client
import json
import os
import queue
import re
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

NODE = urlsplit(sys.argv[1]).netloc
with open(sys.argv[2]) as file:
    DESCRIPTION = json.load(file)
HEADERS = ["Authorization", "Content-Range", "Content-Type", "Idempotency-Key", "Last-Event-ID"]
seen, wrong, messages = set(), [], queue.Queue()
checks = collections.Counter()


def fields(schema):
    """The names of all fields that a document may have."""
    if "$ref" in schema:
        return fields(DESCRIPTION["components"]["schemas"][schema["$ref"].split("/")[-1]])
    parts = schema.get("allOf", []) + schema.get("oneOf", [])
    return set(schema.get("properties", {})).union(*map(fields, parts))


def undescribed(method, url, headers, body, status):
    """What the description lacks."""
    path = urlsplit(url).path
    # `tasks/batch` also fits `tasks/{id}`.
    for template in sorted(DESCRIPTION["paths"], key=lambda template: template.count("{")):
        operation = DESCRIPTION["paths"][template].get(method.lower())
        if operation and re.fullmatch(re.sub(r"{\w+}", "[^/]+", template), path):
            break
    else:
        return [path]
    known = {parameter["name"] for parameter in operation.get("parameters", [])}
    used = {re.sub(r"^meta\..*", "meta.NAME", name) for name, _ in parse_qsl(urlsplit(url).query)}
    used |= {name for name in headers if name not in ("Authorization", "Content-Type")}
    if body and "Content-Range" not in headers:
        known |= fields(operation["requestBody"]["content"]["application/json"]["schema"])
        used |= set(json.loads(body))
    return sorted(used - known) + [status] * (str(status) not in operation["responses"])


class Relay(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *arguments):
        pass

    def pass_on(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        headers = {name: self.headers[name] for name in HEADERS if name in self.headers}
        if self.path == "/api/v1/circuits" and b'"slow' in body:
            checks[body] += 1
            if checks[body] <= 2:
                return self.send_error(503)
        node = http.client.HTTPConnection(NODE, timeout=60)
        node.request(self.command, self.path, body or None, headers)
        answer = node.getresponse()
        lacks = undescribed(self.command, self.path, headers, body, answer.status)
        if lacks:
            wrong.append(f"{self.command} {self.path}: not described: {lacks}")
        request = (self.command, self.path, headers.get("Idempotency-Key"))
        is_first = request not in seen
        seen.add(request)

        if answer.headers["Content-Type"] == "text/event-stream":
            self.send_response(answer.status)
            self.send_header("Content-Type", "text/event-stream")
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            has_event = False
            # The program may have read enough.
            with contextlib.suppress(ConnectionError):
                while line := answer.readline():
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))
                    has_event |= line.startswith(b"data:")
                    if is_first and has_event and line == b"\n":
                        break
                else:
                    self.wfile.write(b"0\r\n\r\n")
        else:
            text = answer.read()
            if not is_first:
                self.send_response(answer.status)
                for name in ("Content-Type", "Idempotent-Replayed", "Retry-After"):
                    if name in answer.headers:
                        self.send_header(name, answer.headers[name])
                if answer.status != 204:
                    self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)
        self.close_connection = True
        node.close()

    do_GET = do_PUT = do_DELETE = pass_on

    def do_POST(self):
        if self.path != "/webhook":
            return self.pass_on()
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        messages.put({"headers": dict(self.headers), "body": body})
        self.send_response(204)
        self.end_headers()


def post(path, body=None):
    """Asks the node for something that the clients do not do."""
    node = http.client.HTTPConnection(NODE, timeout=60)
    headers = {"Authorization": f"Bearer {os.environ['ZKPNET_API_KEY']}"}
    if body:
        headers["Content-Type"] = "application/json"
    node.request("POST", f"/api/v1/webhooks{path}", body and json.dumps(body), headers)
    return json.load(node.getresponse())


server = ThreadingHTTPServer(("127.0.0.1", 0), Relay)
server.daemon_threads = True
threading.Thread(target=server.serve_forever, daemon=True).start()
address = f"http://127.0.0.1:{server.server_port}"
webhook = post("", {"url": f"{address}/webhook"})
post(f"/{webhook['id']}/test")
message = json.dumps({"secret": webhook["secret"], **messages.get(timeout=60)})
environment = {**os.environ, "ZKPNET_SERVER": address, "WEBHOOK_MESSAGE": message}
code = subprocess.run(sys.argv[3:], env=environment).returncode
print(*wrong, sep="\n", file=sys.stderr)
sys.exit(code or len(wrong))
