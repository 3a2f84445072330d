#!/bin/sh
# Stands in for NVRC, the init of Kata's GPU images: it mounts what NVRC mounts, all of it private,
# and becomes the agent. The environment from the kernel's command line passes through.
set -e
PATH=/usr/sbin:/usr/bin
mount -o remount,nosuid,nodev,noexec /run
mount -t tmpfs -o nosuid,nodev tmpfs /tmp
mount -t configfs configfs /sys/kernel/config
ip link set lo up

# What agent.conf does for guests with systemd.
export KATA_AGENT_SERVER_ADDR=unix:///run/witan-test/agent.sock
(
  until [ -S /run/witan-test/agent.sock ] && [ -e /dev/vport*p5 ]; do sleep 1; done
  echo "process 1 is $(cat /proc/1/comm)"
  exec socat -b 65536 UNIX-CONNECT:/run/witan-test/agent.sock,forever /dev/vport*p5
) &
exec /usr/bin/kata-agent
