apiVersion: v2
name: kvapp
description: A key-value store that keeps its data on several servers and speaks Redis's protocol
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.25.0-0"
