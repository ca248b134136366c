project: retail
dialect: spark

topics: # weir dev --retail fills the first two
  checkout_events: {partitions: 4, retention: forever}
  cart_updates: {partitions: 4, retention: forever}
  closed_baskets: {partitions: 4}
