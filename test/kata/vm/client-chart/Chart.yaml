apiVersion: v2
name: client
description: Uses the password of another release, and has a Secret of its own.
version: 1.0.0
