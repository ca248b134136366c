SELECT department, count(DISTINCT household_id) AS households, count(*) AS lines, sum(amount) AS revenue
FROM {{ ref('sales') }}
GROUP BY department
