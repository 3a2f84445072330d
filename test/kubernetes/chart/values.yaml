image: localhost/witan/cli:0.3.0
greeting: hello
# Generated if empty.
password: ''
