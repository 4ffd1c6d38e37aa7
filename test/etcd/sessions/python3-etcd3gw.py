"""Exercises the JSON API with python3-etcd3gw and prints the results. Usage: python3-etcd3gw.py ADDRESS:PORT,…"""

import sys

import etcd3gw
from etcd3gw.utils import _encode

host, port = sys.argv[1].split(',')[0].split(':')
client = etcd3gw.Etcd3Client(host=host, port=int(port), timeout=5, api_path='/v3/')


def show(title, result):
    print(f'{title}: {result}')


print('# Keys')
show('put', client.put('a/1', 'one'))
client.put('a/2', 'two')
client.put('a/2', 'zwei')
client.put('empty', '')
show('get', client.get('a/1'))
show('with metadata', client.get('a/2', metadata=True))
show('absent', client.get('absent'))
show('empty', client.get('empty', metadata=True))
show('prefix', client.get_prefix('a/', sort_order='descend', sort_target='mod'))
show('all', client.get_all())
show('created', client.create('b', 'new'))
show('exists', client.create('b', 'newer'))
show('replaced', client.replace('b', 'new', 'newer'))
show('not replaced', client.replace('b', 'new', 'newest'))
show('deleted', client.delete('b'))
show('nothing to delete', client.delete('b'))

print('# Transactions')
key = _encode('t')
transaction = {
    'compare': [{'key': key, 'result': 'EQUAL', 'target': 'VERSION', 'version': 0}],
    'success': [{'request_put': {'key': key, 'value': _encode('1')}}, {'request_range': {'key': key}}],
    'failure': [{'request_delete_range': {'key': key, 'prev_kv': True}}],
}
for _ in range(2):
    result = client.transaction(transaction)
    show('succeeded', result.get('succeeded'))
    show('responses', [{**response, 'header': None} for each in result['responses'] for response in each.values()])

print('# Watches')
revision = int(client.post(client.get_url('/kv/range'), json={'key': key})['header']['revision'])
events, cancel = client.watch_prefix('w/', start_revision=revision + 1)
client.put('w/1', 'one')
client.put('w/1', 'uno')
client.delete_prefix('w/')
for event in events:
    show('event', event)
    if event.get('type') == 'DELETE':
        cancel()

print('# Leases')
lease = client.lease(500)
client.put('l/1', 'one', lease=lease)
show('keys', lease.keys())
show('refreshed', lease.refresh())
show('time to live', 480 < lease.ttl() <= 500)
show('revoked', lease.revoke())
show('its keys', client.get_prefix('l/'))
show('time to live', lease.ttl())
show('refreshed too late', lease.refresh())
try:
    client.put('l/1', 'one', lease=lease)
except etcd3gw.exceptions.Etcd3Exception as error:
    show('unknown lease', error.detail_text)

print('# Locks')
lock = client.lock('name', ttl=500)
other = client.lock('name', ttl=500)
show('acquired', lock.acquire())
show('acquired by another', other.acquire())
show('held', (lock.is_acquired(), other.is_acquired()))
show('released by another', other.release())
show('refreshed', lock.refresh())
show('released', lock.release())
show('acquired by another', other.acquire())
show('released', other.release())

print('# Servers')
show('members', len(client.members()))
show('status', sorted(client.status()))
show('version', client.session.get(f'http://{host}:{port}/version').json())
show('health', client.session.get(f'http://{host}:{port}/health').json())
print('# End')
