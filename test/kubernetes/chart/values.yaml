image: localhost/witan/cli:0.2.0
greeting: hello
# Generated if empty.
password: ''
