apiVersion: v2
name: shop
description: A test chart that knows nothing about Witan, with the habits of public charts
version: 1.0.0
