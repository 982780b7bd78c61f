apiVersion: v2
name: fen
description: A cluster of Fen, the core-banking ledger
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
