apiVersion: v2
name: blog
description: A server and a reader, which use the certificates in /witan for mutual TLS
version: 1.0.0
