#!/bin/bash
exec /opt/bitnami/zookeeper/bin/zkServer.sh start-foreground "$@"
