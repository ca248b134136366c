select * from {{ ref('raw_orders') }} where price > 0 -- a comment at the end
