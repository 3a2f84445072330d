apiVersion: v2
name: shop
description: A web process and its database, which talk plain TCP and know nothing about Witan
version: 1.0.0
