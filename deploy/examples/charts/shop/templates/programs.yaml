apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-programs
data:
  db.js: |
    const password = require('node:fs').readFileSync('/login/password', 'utf8');
    require('node:net').createServer((socket) => {
      socket.on('error', () => {});
      socket.on('data', (data) => socket.write(String(data).startsWith(password) ? 'ok' : 'denied'));
    }).listen(5432);
    process.on('SIGTERM', () => process.exit());
  client.js: |
    const password = require('node:fs').readFileSync('/login/password', 'utf8');
    let connections = 0;
    // Keeps one connection open, and asks once a second.
    module.exports = function ask(onAnswer) {
      const socket = require('node:net').connect(5432, process.argv[2]);
      const timer = setInterval(() => socket.write(password), 1000);
      socket.once('data', () => (connections += 1));
      socket.on('data', (answer) => onAnswer(String(answer), connections));
      socket.on('error', () => {}).on('close', () => {
        clearInterval(timer);
        setTimeout(ask, 500, onAnswer);
      });
    };
    process.on('SIGTERM', () => process.exit());
  web.js: |
    require('./client.js')((answer, number) =>
      console.log(`${process.argv[3]}: the database says ${answer} on connection ${number}`));
  check.js: |
    require('./client.js')((answer) => process.exit(answer.startsWith('ok') ? 0 : 1));
