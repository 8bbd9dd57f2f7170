FROM php:@version@-apache
@tools@
RUN cp "$PHP_INI_DIR/php.ini-production" "$PHP_INI_DIR/php.ini" && a2enmod rewrite headers \
 && echo 'Listen ${PORT}' > /etc/apache2/ports.conf \
 && printf '%s\n' 'DocumentRoot /app/@root@' 'SetEnvIf X-Forwarded-Proto https HTTPS=on' \
    '<Directory /app/@root@>' 'Options -Indexes' 'AllowOverride All' 'Require all granted' 'FallbackResource /index.php' '</Directory>' \
    'RedirectMatch 404 "(?i)/\.(?!well-known/)|/(Dockerfile|Procfile|composer\.(json|lock))$|\.(sqlite3?|db|sql|ini|log)$@hidden@"' \
    > /etc/apache2/sites-available/000-default.conf
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
ENV PORT=@port@ APP_ENV=@environment@ LOG_CHANNEL=stderr
@arguments@
@install@
@build@
@assets@
@finish@
