apiVersion: v2
name: loggerhead
description: Runs a cluster of Loggerhead, a Kafka broker for people who build on Node
type: application
version: 1.0.0-rc.1
appVersion: 1.0.0-rc.1
# Since 1.28, a StatefulSet can count its pods from 1, and puts the number in a label.
kubeVersion: ">=1.28.0-0"
