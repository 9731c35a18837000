#!/usr/bin/env bash
# Put, get, watch and lease with curl and the JSON gateway: bash curl.sh http://127.0.0.1:2379
set -euo pipefail
etcd=$1

base64_of() { printf %s "$1" | base64 --wrap=0; }
value_in() { sed 's/.*"value":"\([^"]*\)".*/\1/' | base64 --decode; }
number_in() { sed "s/.*\"$1\":\"\([0-9]*\)\".*/\1/"; }
call() { curl --silent --show-error --fail --max-time 10 "$etcd/v3/$1" --data "$2"; }

color=$(base64_of color)
call kv/put "{\"key\": \"$color\", \"value\": \"$(base64_of blue)\"}" > /dev/null
echo "color is $(call kv/range "{\"key\": \"$color\"}" | value_in)"

exec 3< <(exec curl --silent --no-buffer --max-time 10 "$etcd/v3/watch" --data "{\"create_request\": {\"key\": \"$color\"}}")
watch=$!
read -r created <&3 # from here on the watch sees every change
call kv/put "{\"key\": \"$color\", \"value\": \"$(base64_of green)\"}" > /dev/null
read -r event <&3
echo "color became $(value_in <<< "$event")"
kill "$watch"

lease=$(call lease/grant '{"TTL": 60}' | number_in ID)
call kv/put "{\"key\": \"$(base64_of online/curl)\", \"value\": \"$(base64_of yes)\", \"lease\": \"$lease\"}" > /dev/null
echo "online for 60 seconds"
