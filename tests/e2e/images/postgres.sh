# Adds the PostgreSQL whose server is $PROGRAM. It keeps its path, because it finds its other files from there.
programs=$(dirname "$PROGRAM")
share=$("$programs/pg_config" --sharedir)
add_programs /usr/bin/bash "$programs"/{postgres,initdb,psql,createdb,pgbench} \
  "$programs"/pg_{amcheck,basebackup,controldata,ctl,dump,dumpall,isready,restore,rewind,waldump} \
  "$("$programs/pg_config" --pkglibdir)"/{amcheck,dict_snowball,libpqwalreceiver,plpgsql}.so
cp -rL --parents "$share"/{*.*,tsearch_data,timezonesets,extension/{amcheck,plpgsql}*} .
for zones in /usr/share/zoneinfo "$share/zoneinfo"; do
  [ ! -d "$zones" ] || cp -rL --parents "$zones"/{UTC,Etc} .
done
mkdir -p "usr/lib/postgresql/$PG_MAJOR" usr/lib/locale docker-entrypoint-initdb.d
[ -d "usr/lib/postgresql/$PG_MAJOR/bin" ] || ln -s "$programs" "usr/lib/postgresql/$PG_MAJOR/bin"
localedef --no-archive -i en_US -f UTF-8 ./usr/lib/locale/en_US.utf8
# The clients of conda-forge look for the socket in /tmp.
printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = '/var/run/postgresql,/tmp'" >> "./$share/postgresql.conf.sample"

add_gosu
add_user postgres 999 /var/lib/postgresql
install -d -o 999 -g 999 -m 1777 var/lib/postgresql "./$VOLUME"
install -d -o 999 -g 999 -m 3777 run/postgresql
install "$SCRIPTS/postgres-entrypoint" usr/local/bin/docker-entrypoint.sh
