import itertools, json, time, urllib.parse
from transfer import NETWORK_ERRORS, connect, send

def watch(prefix, after=0):
    """Yields batches of changes. With after=0, the first batch contains all entries."""
    for node in itertools.cycle(connect(timeout=60)):
        query = urllib.parse.urlencode({"prefix": prefix, "after": after})
        try:
            with send(node, f"/v1/watch?{query}") as events:
                for line in events:
                    if line.startswith(b"event: problem"):
                        break  # If the error is permanent, the next request raises it.
                    if line.startswith(b"data:") and line.endswith(b"\n"):
                        batch = json.loads(line[5:])
                        after = batch["position"]
                        yield batch
        except NETWORK_ERRORS:
            pass  # Continue at the next node.
        node.close()
        time.sleep(0.05)

if __name__ == "__main__":
    balances = {}
    for batch in watch("account/"):
        if batch["reset"]:
            balances.clear()
        for change in batch["changes"]:
            if change["value"] is None:
                balances.pop(change["key"], None)
            else:
                balances[change["key"]] = change["value"]["cents"]
        print(json.dumps(balances), flush=True)
