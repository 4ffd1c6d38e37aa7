"""Exercises a server over gRPC with python3-etcd3 and prints the results. Usage: python3-etcd3.py ADDRESS:PORT,…"""

import sys
import threading

import etcd3
from etcd3.events import DeleteEvent

host, port = sys.argv[1].split(',')[0].split(':')
client = etcd3.client(host=host, port=int(port), timeout=5)
transactions = client.transactions


def entry(found):
    """Formats a range entry, including the revisions that are used to compare the output."""
    value, metadata = found
    if metadata is None:
        return None
    return (
        f'{metadata.key} = {value} create_revision: {metadata.create_revision} '
        f'mod_revision: {metadata.mod_revision} version: {metadata.version}'
    )


def show(title, result):
    print(f'{title}: {result}')


def show_all(title, found):
    show(title, '')
    for each in found:
        print(' ', entry(each))


print('# Keys')
client.put('a/1', 'one')
client.put('a/2', b'\x00\xff')
client.put('a/3', 'three')
show('previous', client.put('a/3', 'drei', prev_kv=True).prev_kv.value)
show('get', entry(client.get('a/1')))
show('bytes', entry(client.get('a/2')))
show('absent', entry(client.get('absent')))
show_all('prefix', client.get_prefix('a/'))
show_all('range', client.get_range('a/2', 'a/3'))
show_all('all, the last first', client.get_all(sort_order='descend'))
show_all('by modification', client.get_prefix('a/', sort_order='descend', sort_target='mod'))
show('count', client.get_prefix_response('a/', keys_only=True).count)
show('new key', client.put_if_not_exists('b', 'new'))
show('old key', client.put_if_not_exists('b', 'newer'))
show('replaced', client.replace('b', 'new', 'newer'))
show('not replaced', client.replace('b', 'new', 'newest'))
show('deleted', client.delete('b'))
show('absent', client.delete('b'))
show('deleted entry', client.delete('a/1', prev_kv=True, return_response=True).prev_kvs[0].value)
show('deleted prefix', client.delete_prefix('a/').deleted)

print('# Transactions')
client.put('t', '5')
succeeded, responses = client.transaction(
    compare=[
        transactions.value('t') == '5',
        transactions.version('t') < 2,
        transactions.create('t') > 0,
        transactions.mod('none') == 0,
    ],
    success=[
        transactions.put('t', '6'),
        transactions.get('t'),
        transactions.put('u', '7'),
        transactions.delete('b'),
        transactions.get('u'),
    ],
    failure=[transactions.get('t')],
)
show('succeeded', succeeded)
show('seen inside', [[entry(each) for each in found] for found in responses if isinstance(found, list)])
succeeded, responses = client.transaction(
    compare=[transactions.version('t') == 1], success=[], failure=[transactions.get('u')]
)
show('failed', (succeeded, [entry(each) for each in responses[0]]))

print('# Watches')
revision = client.get_response('t').header.revision
events, cancel = client.watch_prefix('w/', start_revision=revision + 1)
client.put('w/1', 'one')
client.transaction(compare=[], success=[transactions.put('w/2', 'two'), transactions.delete('w/1')], failure=[])
client.put('w/3', 'three')
client.delete_prefix('w/')
for event in events:
    kind = 'delete' if isinstance(event, DeleteEvent) else 'put'
    print(f'{kind} {event.key} {event.value} version: {event.version} mod_revision: {event.mod_revision}')
    if kind == 'delete' and event.key == b'w/3':
        cancel()

# add_watch_callback returns once the server has confirmed the watch, so the watch sees the next change.
created = threading.Event()
seen = []


def callback(response):
    seen.extend(response.events)
    created.set()


watch = client.add_watch_callback('now', callback)
client.put('now', 'seen')
created.wait(5)
client.cancel_watch(watch)
show('from now on', [event.value for event in seen])

print('# Leases')
lease = client.lease(500)
client.put('l/1', 'one', lease=lease)
client.put('l/2', 'two', lease=lease)
show('granted', lease.granted_ttl)
show('keys', sorted(lease.keys))
show('refreshed', [response.TTL for response in lease.refresh()])
lease.revoke()
show_all('revoked', client.get_prefix('l/'))
show('time to live', client.get_lease_info(lease.id).TTL)
show('refreshed too late', [response.TTL for response in lease.refresh()])
try:
    client.put('l/1', 'one', lease=lease)
except Exception as error:
    show('unknown lease', repr(error.details()))
chosen = client.lease(500, lease_id=0x1234567890ABC)
show('chosen id', chosen.id == 0x1234567890ABC)
try:
    client.lease(500, lease_id=chosen.id)
except Exception as error:
    show('id in use', repr(error))
chosen.revoke()

print('# Locks')
lock = client.lock('name', ttl=500)
show('acquired', lock.acquire())
show('held', lock.is_acquired())
show('held by another', client.lock('name', ttl=500).is_acquired())
show('refreshed', [response.TTL for response in lock.refresh()])
show('released', lock.release())
with client.lock('name', ttl=500) as again:
    show('held again', again.is_acquired())
show_all('left over', client.get_prefix('/locks/'))

print('# Servers')
members = list(client.members)
show('members', len(members))
status = client.status()
show('version', status.version)
show('leader', status.leader.id in [member.id for member in members])
show('alarms', list(client.list_alarms()))
print('# End')
