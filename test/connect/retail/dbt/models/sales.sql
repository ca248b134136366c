{{ config(schema='silver') }}
SELECT household_id, basket_id, product_id, quantity, amount, CAST("at" AS DATE) AS day,
  {{ or_unknown('department') }},
  {{ or_unknown('category') }}
FROM {{ ref('checkout_events') }}
