# A Debian host for the tests of docs/guides/production.md. It has Loggerhead where `npm install -g` puts it,
# and boots systemd. IMAGE is the image of Loggerhead, and the context is the folder `systemd`.
ARG IMAGE
FROM ${IMAGE}
USER root
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends systemd dbus curl openssl prometheus > /dev/null \
 && systemctl mask prometheus getty.target console-getty systemd-binfmt systemd-modules-load systemd-sysctl
COPY . /opt/loggerhead/systemd
RUN userdel loggerhead && rm -r /etc/loggerhead && ln -s /opt/loggerhead "$(npm root -g)/loggerhead"
ENV container=docker
HEALTHCHECK NONE
ENTRYPOINT []
# systemd needs to write to the container's own part of the control groups, of version 1 or 2.
CMD ["sh", "-c", "mount -o remount,bind,rw $(ls -d /sys/fs/cgroup/systemd 2> /dev/null || echo /sys/fs/cgroup) && exec /lib/systemd/systemd"]
