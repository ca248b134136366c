# A project with one job for each thing that the console has to explain.
project: shop
topics:
  orders: {partitions: 2, sample: data/orders.jsonl}
  visits: {partitions: 1, sample: data/visits.jsonl}
  refunds: {partitions: 1, sample: data/refunds.jsonl}
  weather_raw: {partitions: 1, sample: data/weather.jsonl}
  weather: {partitions: 1}
  clicks: {partitions: 1}
environments:
  dev: {}
