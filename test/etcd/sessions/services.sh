#!/usr/bin/env bash
# Exercises etcd's lock and election services, which Java and Rust clients use, and prints the responses.
# Usage: services.sh ADDRESS:PORT,…
set -euo pipefail
server=${1%%,*}

# Sends a request and prints the response.
ask() {
  echo "$1 $2"
  curl -s -m 20 "http://$server/v3/$1" -d "$2"
  echo
}
encode() { printf %s "$1" | base64 -w0; }
# Prints the value of a field in the last response.
field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" <<< "$answer"; }

# The lease IDs are fixed, because they appear in key names.
one=1001
two=1002
for lease in $one $two; do curl -s "http://$server/v3/lease/grant" -d "{\"ID\": $lease, \"TTL\": 500}" > /dev/null; done

echo '# Locks'
name=$(encode lock)
answer=$(ask lock/lock "{\"name\": \"$name\", \"lease\": \"$one\"}")
echo "$answer"
first=$(field key)
exec {waiting}< <(ask lock/lock "{\"name\": \"$name\", \"lease\": \"$two\"}")
# Wait until there are two keys, which means that the second request is queued.
until curl -s "http://$server/v3/kv/range" -d "{\"key\": \"$name\", \"range_end\": \"$(encode locl)\"}" | grep -q '"count":"2"'; do :; done
ask lock/unlock "{\"key\": \"$first\"}"
answer=$(cat <&"$waiting")
echo "$answer"
ask lock/unlock "{\"key\": \"$(field key)\"}"
ask lock/lock "{\"name\": \"$name\", \"lease\": \"12345\"}"

echo '# Elections'
name=$(encode election)
ask election/leader "{\"name\": \"$name\"}"
answer=$(ask election/campaign "{\"name\": \"$name\", \"lease\": \"$one\", \"value\": \"$(encode a)\"}")
echo "$answer"
leader="{\"name\": \"$name\", \"key\": \"$(field key)\", \"rev\":\"$(field rev)\", \"lease\": \"$one\"}"
exec {observed}< <(curl -s -N "http://$server/v3/election/observe" -d "{\"name\": \"$name\"}")
observer=$!
read -r -u "$observed" line
echo "observed: $line"
ask election/proclaim "{\"leader\": $leader, \"value\": \"$(encode b)\"}"
read -r -u "$observed" line
echo "observed: $line"
kill "$observer"
ask election/leader "{\"name\": \"$name\"}"
ask election/resign "{\"leader\": $leader}"
ask election/proclaim "{\"leader\": $leader, \"value\": \"$(encode c)\"}"
ask election/resign '{}'
ask election/leader "{\"name\": \"$name\"}"
echo '# End'
