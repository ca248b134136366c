SELECT day, category, sum(quantity) AS quantity, sum(amount) AS revenue
FROM {{ ref('sales') }}
GROUP BY day, category
