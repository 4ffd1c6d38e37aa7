import http.client, itertools, json, os, sys, time, uuid

NODES = os.environ.get("NODES", "http://127.0.0.1:8080").split(",")
TOKEN = os.environ.get("DECREE_TOKEN")
AUTHORIZATION = {"Authorization": f"Bearer {TOKEN}"} if TOKEN else {}
NETWORK_ERRORS = (OSError, http.client.HTTPException)

def connect(timeout=10):
    """Returns a connection to each node, for one thread. Each opens on demand, and stays open."""
    kinds = {"http": http.client.HTTPConnection, "https": http.client.HTTPSConnection}
    return [kinds[scheme](host, timeout=timeout) for scheme, host in (node.split("://") for node in NODES)]

def send(node, path, body=None, headers={}):
    """Raises one of NETWORK_ERRORS if a retry can help, and RuntimeError otherwise."""
    node.request("POST" if body else "GET", path, body, {**AUTHORIZATION, **headers})
    response = node.getresponse()
    if response.status == 200:
        return response
    error = ConnectionError if response.status in (502, 503, 504) else RuntimeError
    raise error(response.read().decode())

def post(nodes, path, data):
    """Runs a program. The attempts of this call share one key, so at most one takes effect."""
    body = json.dumps(data).encode()
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
    deadline = time.monotonic() + 60
    for node in itertools.cycle(nodes):
        try:
            result = json.load(send(node, path, body, headers))
            if not result.get("complete", True):
                raise RuntimeError(f"{path} committed, but its result was too large to be kept")
            return result
        except NETWORK_ERRORS as error:
            node.close()
            if time.monotonic() > deadline:
                raise RuntimeError(f"the outcome of {path} is unknown") from error
            time.sleep(0.05)

if __name__ == "__main__":
    nodes = connect()
    for line in sys.stdin:
        payment, sender, recipient, cents = line.split()
        data = {"id": payment, "from": sender, "to": recipient, "cents": int(cents)}
        result = post(nodes, "/v1/call/payments.transfer", data)
        print(result["status"], result["value"], flush=True)
