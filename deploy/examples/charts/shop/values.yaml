# Any image with Node. This one is among those that Witan builds.
image: localhost/witan/cli:0.5.0
greeting: hello
# The password of the database. It is generated if empty.
password: ''
