{% macro generate_schema_name(name, node) %}{{ name or target.schema }}{% endmacro %}

{% macro or_unknown(column) %}coalesce(nullif(lower({{ column }}), ''), 'unknown') AS {{ column }}{% endmacro %}
