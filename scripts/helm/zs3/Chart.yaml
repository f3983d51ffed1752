apiVersion: v2
name: zs3
description: S3-compatible object storage, as one server, a cluster of peers, or a cluster on PostgreSQL
type: application
version: 0.1.0
