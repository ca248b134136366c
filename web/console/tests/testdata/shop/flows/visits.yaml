# Its window stays silent, because no visit lies after its end.
flow: visits
source:
  kafka: {topic: visits, fields: {shop: string, at: timestamp}, time: at}
steps:
  - name: per_hour
    window: {every: 1h, by: shop, select: {visits: count()}}
sink:
  delta: gold.visits
