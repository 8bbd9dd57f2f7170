# Adds the nginx at $PROGRAM, which tools/install_nginx has unpacked.
install "$PROGRAM" usr/sbin
add_libraries_of "$PROGRAM"
add_programs /usr/bin/envsubst
add_user nginx 101 /nonexistent
mkdir -p etc/nginx/conf.d var/{lib,log}/nginx usr/share/nginx/html docker-entrypoint.d
cp "${PROGRAM%/usr/*}/etc/nginx/mime.types" etc/nginx
ln -s /dev/stdout var/log/nginx/access.log
ln -s /dev/stderr var/log/nginx/error.log
echo 'Welcome to nginx!' > usr/share/nginx/html/index.html
echo 'server { listen 80; root /usr/share/nginx/html; }' > etc/nginx/conf.d/default.conf
cat > etc/nginx/nginx.conf << END
user nginx;
worker_processes auto;
error_log /var/log/nginx/error.log notice;
events {}
http {
  include mime.types;
  include conf.d/*.conf;
}
END
install "$SCRIPTS/nginx-entrypoint" docker-entrypoint.sh
