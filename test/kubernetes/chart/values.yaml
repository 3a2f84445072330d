image: localhost/witan/cli:0.5.0
greeting: hello
# Generated if empty.
password: ''
