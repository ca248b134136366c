{{ config(materialized='table', schema='reports') }}
SELECT household_id, avg(amount) AS mean FROM {{ ref('sales') }} GROUP BY ALL
