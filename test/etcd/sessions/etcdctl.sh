#!/usr/bin/env bash
# Exercises a server with etcdctl and prints the results. Usage: etcdctl.sh ADDRESS:PORT,…
set -euo pipefail
export ETCDCTL_ENDPOINTS=$1

# Runs an etcdctl command, and prints the command and all its output.
show() {
  echo "\$ etcdctl $*"
  etcdctl "$@" 2>&1 || echo "exit status $?"
}

# Prints the next revision. A watch that starts there sees every subsequent change.
next() {
  local revision
  revision=$(etcdctl get none -w json | sed 's/.*"revision":\([0-9]*\).*/\1/')
  echo $((revision + 1))
}

echo '# Keys'
show put a/1 one
show put a/2 two
show put a/3 three
show put a/1 uno
show put a/1 eins --prev-kv
show put b 'two words'
show put empty ''
show put 'ключ' 'значение 🙂'
printf 'line\nline\n' | show put lines
show get a/1
show get absent
show get 'ключ'
show get lines
show get empty -w json
show get a/1 -w json
show get absent -w json
show get a/1 --print-value-only
show get a/1 --consistency=s
show get a/ --prefix
show get a/ --prefix -w json
show get a/ --prefix -w fields
show get a/ --prefix --limit=2
show get a/ --prefix --limit=2 -w json
show get a/ --prefix --keys-only
show get a/2 --from-key
show get a/2 b
show get '' --prefix --keys-only
show get '' --from-key --keys-only
for target in CREATE KEY MODIFY VALUE VERSION; do
  show get a/ --prefix --sort-by=$target
  show get a/ --prefix --sort-by=$target --order=DESCEND --limit=1
done
show put absent --ignore-value
show put a/2 --ignore-value
show put '' x

echo '# Deletion'
show del absent
show del b --prev-kv
show del a/ --prefix --prev-kv
show del lines lines0
show get '' --prefix --keys-only

echo '# Transactions'
transaction() {
  printf '%s\n' "$@" | show txn
}
transaction 'create("t") = "0"' '' 'put t 1' 'get t' '' 'get t' ''
transaction 'create("t") = "0"' '' 'put t 2' '' 'get t' ''
transaction 'value("t") = "1"' 'version("t") = "1"' 'mod("t") > "0"' '' 'put t 2' 'put u 3' 'get t u0' '' '' ''
transaction 'value("t") > "1"' 'value("t") < "3"' '' 'del t' 'get t' '' 'get u' ''
transaction 'value("absent") = ""' '' 'get u' '' 'get empty' ''
transaction '' 'get u' 'get empty' '' ''
transaction '' 'put twice 1' 'put twice 2' '' ''

echo '# Watches'
revision=$(next)
exec {events}< <(exec etcdctl watch w/ --prefix --rev="$revision" 2>&1)
watcher=$!
etcdctl put w/1 one > /dev/null
etcdctl put other x > /dev/null
etcdctl put w/1 uno > /dev/null
printf '%s\n' '' 'put w/2 two' 'put w/3 three' '' '' | etcdctl txn > /dev/null
etcdctl del w/ --prefix > /dev/null
etcdctl put w/end '' > /dev/null
while read -r -u "$events" line; do
  echo "$line"
  [ "$line" != w/end ] || break
done
kill "$watcher"

echo '# Leases'
granted=$(etcdctl lease grant 500)
echo "$granted"
read -r _ lease _ <<< "$granted"
show lease list
show put l/1 one --lease="$lease"
show put l/2 two --lease="$lease"
show put l/2 zwei --ignore-lease
show get l/ --prefix -w json
show lease keep-alive --once "$lease"
show lease timetolive "$lease"
show put l/2 due
show lease timetolive "$lease" --keys
show lease timetolive "$lease" --keys -w json
show lease revoke "$lease"
show get l/ --prefix
show lease revoke "$lease"
show lease timetolive "$lease"
show lease keep-alive --once "$lease"
show put l/1 one --lease="$lease"
show lease list
show lease grant 1

echo '# A lease that ends by itself'
revision=$(next)
exec {events}< <(exec etcdctl watch e --rev="$revision" 2>&1)
watcher=$!
read -r _ lease _ < <(etcdctl lease grant 2)
etcdctl put e 1 --lease="$lease" > /dev/null
for _ in PUT e 1 DELETE e; do
  read -r -u "$events" line
  echo "$line"
done
kill "$watcher"
show lease timetolive "$lease"

# Starts a command that queues behind another one, and returns once the command's key exists. $1 is the key's prefix.
queue() {
  local revision keys watcher
  revision=$(next)
  exec {second}< <(exec etcdctl "${@:2}" 2>&1)
  waiting=$!
  exec {keys}< <(exec etcdctl watch "$1/" --prefix --rev="$revision")
  watcher=$!
  read -r -u "$keys" _
  kill "$watcher"
}

echo '# Locks'
show lock lock echo held
show lock lock false
exec {first}< <(exec etcdctl lock lock 2>&1)
holder=$!
read -r -u "$first" line
echo "first: $line"
queue lock lock lock echo second
kill -INT "$holder"
cat <&"$second"
cat <&"$first"
show get lock --prefix

echo '# Elections'
exec {first}< <(exec etcdctl elect election one 2>&1)
leader=$!
exec {observed}< <(exec etcdctl elect -l election 2>&1)
observer=$!
for _ in key value; do
  read -r -u "$first" line
  echo "first: $line"
  read -r -u "$observed" line
  echo "observer: $line"
done
queue election elect election two
kill -INT "$leader"
for _ in key value; do
  read -r -u "$second" line
  echo "second: $line"
  read -r -u "$observed" line
  echo "observer: $line"
done
kill "$observer"
kill -INT "$waiting"
cat <&"$second"
show get election --prefix

echo '# Servers'
show endpoint health | sort
show endpoint health --cluster | sort
# Sort by the "is leader" column.
show endpoint status | sort -t , -k 5
show endpoint status -w json
show member list
show member list -w json
show alarm list
show defrag
show compaction 1
echo '# End'
