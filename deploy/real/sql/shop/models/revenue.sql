{{ config(materialized='table', tblproperties={'delta.enableChangeDataFeed': true}) }}
select name, sum(price) as total, {{ dbt.datediff('min(day)', 'max(day)', 'week') }} as weeks
from {{ ref('orders') }} o join {{ ref('customers') }} c on c.id = o.customer
group by name
