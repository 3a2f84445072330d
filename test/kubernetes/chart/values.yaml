image: localhost/witan/cli:0.4.0
greeting: hello
# Generated if empty.
password: ''
