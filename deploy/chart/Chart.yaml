apiVersion: v2
name: kvapp
description: A replicated key-value store that speaks the Redis and etcd protocols
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.25.0-0"
