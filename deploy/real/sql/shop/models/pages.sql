select page, count(*) as visits from {{ source('bronze', 'visits') }} group by page
