{% macro weir_literal(text) -%}
  '{{ text | string | replace("'", "''") }}'
{%- endmacro %}

{% macro weir_columns(names) -%}
  ({{ names if names is string else names | join(', ') }})
{%- endmacro %}

{% macro weir_table_clauses() %}
  {% if config.get('partition_by') %} partitioned by {{ weir_columns(config.get('partition_by')) }} {% endif %}
  {% if config.get('cluster_by') %} cluster by {{ weir_columns(config.get('cluster_by')) }} {% endif %}
  {% for key, value in (config.get('tblproperties') or {}).items() %}
    {{ 'tblproperties (' if loop.first }}
    {{ weir_literal(key) }} = {{ weir_literal(value | lower if value is boolean else value) }}
    {{ ')' if loop.last else ',' }}
  {% endfor %}
{% endmacro %}

{% macro weir_preamble(sql) %}
  {{ config.get('sql_header') or '' }}
  {% if config.get('contract') and config.get('contract').enforced %}
    {{ get_assert_columns_equivalent(sql) }}
    {% if model.constraints or model.columns.values() | selectattr('constraints') | list %}
      {% do exceptions.raise_compiler_error('dbt-weir creates no constraints: use data tests') %}
    {% endif %}
  {% endif %}
{% endmacro %}

{% macro weir__create_table_as(temporary, relation, sql) -%}
  {{ weir_preamble(sql) }}
  create or replace {{ 'temporary' if temporary }} table {{ relation }} {{ weir_table_clauses() if not temporary }} as
  {{ sql }}
{% endmacro %}

{% macro weir__create_view_as(relation, sql) -%}
  {{ weir_preamble(sql) }}
  create or replace view {{ relation }} as
  {{ sql }}
{% endmacro %}

{% macro weir__drop_table(relation) -%}
  drop table if exists {{ relation }}
{%- endmacro %}

{% macro weir__drop_view(relation) -%}
  drop view if exists {{ relation }}
{%- endmacro %}

{# DESCRIBE also knows temporary tables and nested types, which information_schema does not. #}
{% macro weir__get_columns_in_relation(relation) %}
  {% set columns = [] %}
  {% if execute and (not relation.schema or weir_exists(relation)) %}
    {% for row in run_query('describe select * from ' ~ relation) %}
      {% do columns.append(api.Column(row[0], row[1])) %}
    {% endfor %}
  {% endif %}
  {{ return(columns) }}
{% endmacro %}

{% macro weir_exists(relation) %}
  {{ return(load_cached_relation(relation) or run_query('select to_regclass(' ~ weir_literal(relation) ~ ')')[0][0]) }}
{% endmacro %}

{% macro weir__alter_relation_add_remove_columns(relation, add_columns, remove_columns) %}
  {% for column in add_columns or [] %}
    {% do run_query('alter table ' ~ relation ~ ' add column ' ~ column.quoted ~ ' ' ~ column.data_type) %}
  {% endfor %}
  {% for column in remove_columns or [] %}
    {% do run_query('alter table ' ~ relation ~ ' drop column ' ~ column.quoted) %}
  {% endfor %}
{% endmacro %}

{% macro weir__alter_column_type(relation, column_name, new_column_type) %}
  {% do run_query('alter table ' ~ relation ~ ' alter ' ~ adapter.quote(column_name) ~ ' type ' ~ new_column_type) %}
{% endmacro %}

{% macro weir__persist_docs(relation, model, for_relation, for_columns) %}
  {% if not relation.is_view %}
    {% do default__persist_docs(relation, model, for_relation, for_columns) %}
  {% elif config.persist_relation_docs() or config.persist_column_docs() %}
    {% do exceptions.warn('Views have no comments in Weir, so persist_docs has no effect on ' ~ relation) %}
  {% endif %}
{% endmacro %}

{% macro weir__alter_column_comment(relation, column_dict) %}
  begin;
  {% for name, column in column_dict.items() %}
    alter table {{ relation }} alter column {{ adapter.quote(name) }} comment {{ weir_literal(column.description) }};
  {% endfor %}
  commit
{% endmacro %}

{% macro weir__apply_grants(relation, grant_config, should_revoke=true) %}
  {% if grant_config %}
    {% do exceptions.raise_compiler_error('dbt-weir does not apply the grants config: run GRANT in a hook') %}
  {% endif %}
{% endmacro %}

{# One MERGE is one commit, where dbt-postgres has two statements. #}
{% macro weir__snapshot_merge_sql(target, source, insert_cols) %}
  {{ default__snapshot_merge_sql(target, source, insert_cols) }}
{% endmacro %}

{% macro weir__get_incremental_default_sql(arg_dict) %}
  {{ get_incremental_merge_sql(arg_dict) if arg_dict.unique_key else get_incremental_append_sql(arg_dict) }}
{% endmacro %}

{% macro weir__get_incremental_delete_insert_sql(arg_dict) %}
  begin;
  {{ default__get_incremental_delete_insert_sql(arg_dict) }};
  commit
{% endmacro %}

{% macro weir__get_incremental_insert_overwrite_sql(arg_dict) %}
  {% if not config.get('partition_by') %}
    {% do exceptions.raise_compiler_error('insert_overwrite replaces partitions: set partition_by') %}
  {% endif %}
  {% set columns = get_quoted_csv(arg_dict.dest_columns | map(attribute='name')) %}
  insert overwrite {{ arg_dict.target_relation }} partition {{ weir_columns(config.get('partition_by')) }}
  ({{ columns }}) select {{ columns }} from {{ arg_dict.temp_relation }}
{% endmacro %}

{# The macro of dbt-postgres relies on integer division. Weeks begin on Sunday, as they do there. #}
{% macro weir__datediff(first_date, second_date, datepart) -%}
  {% if datepart == 'week' -%}
    date_diff('week', date_trunc('week', ({{ first_date }})::date + 1), date_trunc('week', ({{ second_date }})::date + 1))
  {%- else -%}
    date_diff('{{ datepart }}', ({{ first_date }})::timestamp, ({{ second_date }})::timestamp)
  {%- endif %}
{%- endmacro %}

{% macro weir__type_float() -%}
  double
{%- endmacro %}
