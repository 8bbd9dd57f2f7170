
# The files of the stage "site" are served as a static site.
FROM scratch AS site
COPY --from=0 @paths@
