# The files come finished from `cargo xtask package`. These lines keep rpmbuild from changing them or recording this machine.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: ottla
Version: @VERSION@
Release: 1
Summary: Apache Kafka's platform in one program
License: Apache-2.0
AutoReqProv: no
Requires(pre): shadow-utils

%description
A broker and controller for Apache Kafka's clients, a Connect worker, a schema
registry, a web console, and Kafka's command-line tools.

%install
mkdir -p "%{buildroot}"
cp -a "%{tree}/." "%{buildroot}"

%pre
@CREATE_USER@

%post
# Neither an installation nor an upgrade starts the service: the nodes of a cluster must be restarted one by one.
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now ottla-connect.service ottla.service || true
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%files
%defattr(-,root,root,-)
%dir /etc/kafka
%config(noreplace) %attr(0640,root,ottla) /etc/kafka/server.properties
/usr/bin/ottla
/usr/lib/ottla
/usr/lib/systemd/system/ottla.service
/usr/lib/systemd/system/ottla-connect.service
/usr/share/bash-completion/completions/ottla
/usr/share/fish/vendor_completions.d/ottla.fish
/usr/share/zsh/site-functions/_ottla
/usr/share/ottla
/usr/share/man/man1/ottla.1.gz
%license /usr/share/doc/ottla
