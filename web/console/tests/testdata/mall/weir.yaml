# 25 datasets in four layers, with long names, edges within a layer, and edges that skip one.
project: mall
topics:
  orders: {partitions: 1}
  customers: {partitions: 1}
  products: {partitions: 1}
  returns: {partitions: 1}
