# Any image with Node. This one is among those that Witan builds.
image: localhost/witan/cli:0.5.0
title: first post
