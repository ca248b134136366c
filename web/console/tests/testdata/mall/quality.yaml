dag: quality
tasks:
  unique: {expect: {table: silver.orders, rules: ["count(*) = count(distinct id)"]}}
  plenty: {expect: {table: silver.orders, rules: ["count(*) > 100"]}}
