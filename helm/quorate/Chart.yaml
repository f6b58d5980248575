apiVersion: v2
name: quorate
description: A clustered MQTT broker that acknowledges only what a quorum holds
type: application
version: 0.7.0-dev
appVersion: "0.7.0-dev"
kubeVersion: ">=1.25.0-0"
keywords: [mqtt, broker, iot, raft]
annotations:
  artifacthub.io/category: streaming-messaging
  artifacthub.io/prerelease: "true"
