import contextlib, socket, time
from transfer import connect, post

LOCK = """queue = "lock/" + text($name) + "/";
put queue true;
token = revision queue;
delete queue;
place = queue + str(9223372036854775807 - token);
put place $owner ttl $ms;
return {token: token, place: place, ahead: scan queue after place limit 1};"""

# Only this exact text has priority under load.
RENEW = """if !exists $place { return null; }
put $place get $place ttl $ms;
return scan (slice($place, 0, -19)) after $place limit 1;"""

UNLOCK = """held = exists $place;
delete $place;
return held;"""

@contextlib.contextmanager
def lock(name, ms=30_000):
    """Waits for the lock. Yields the fencing token, the place, and a function that renews the lock."""
    nodes = connect()  # Stay connected, because a new connection has no priority.

    def run(program, **parameters):
        return post(nodes, "/v1/run", {"program": program, "parameters": parameters})["value"]

    joined = run(LOCK, name=name, owner=socket.gethostname(), ms=ms)
    place = joined["place"]

    def renew():
        ahead = run(RENEW, place=place, ms=ms)
        if ahead is None:
            raise RuntimeError("the place in the queue has expired")
        return ahead == []  # The first caller in the queue holds the lock.

    try:
        while not renew():
            time.sleep(0.2)
        yield joined["token"], place, renew
    finally:
        run(UNLOCK, place=place)

if __name__ == "__main__":
    with lock("report") as (token, place, renew):
        print("fencing token", token)
