# The step geolocate is the bottleneck.
flow: clicks
source:
  datagen:
    rows_per_second: 400
    fields: {user: int, page: int}
    generate: {user.min: 1, user.max: 500, page.min: 1, page.max: 20}
steps:
  - where: page > 1
  - name: geolocate
    limit: {rows: 50}
  - set: {known: user < 400}
sink:
  kafka: clicks
