{{ config(materialized='incremental', unique_key='id', on_schema_change='append_new_columns') }}
select *{% if is_incremental() %}, [id] as added{% endif %} from {{ ref('orders') }}
{% if is_incremental() %} where day >= (select max(day) from {{ this }}) {% endif %}
