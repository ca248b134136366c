{# Every model is replaced in place, so a table keeps its id and history, and readers never find it missing. #}

{% macro weir_start(relation) %}
  {{ run_hooks(pre_hooks, inside_transaction=false) }}
  {{ run_hooks(pre_hooks, inside_transaction=true) }}
  {% set existing = load_cached_relation(relation) %}
  {% if existing and existing.type != relation.type %}
    {% if model.resource_type == 'model' %}
      {# A query that fails must not cost the old relation. #}
      {% set trial = make_temp_relation(relation.incorporate(type='table')) %}
      {% do run_query(create_table_as(true, trial, sql)) %}
      {% do run_query(drop_table(trial)) %}
    {% endif %}
    {% do adapter.drop_relation(existing) %}
  {% endif %}
{% endmacro %}

{% macro weir_finish(relation) %}
  {% do apply_grants(relation, config.get('grants'), should_revoke=false) %}
  {% do persist_docs(relation, model) %}
  {{ run_hooks(post_hooks, inside_transaction=true) }}
  {% do adapter.commit() %}
  {{ run_hooks(post_hooks, inside_transaction=false) }}
  {{ return({'relations': [relation]}) }}
{% endmacro %}

{% materialization view, adapter='weir' %}
  {% set relation = this.incorporate(type='view') %}
  {% do weir_start(relation) %}
  {% call statement('main') %} {{ create_view_as(relation, sql) }} {% endcall %}
  {{ return(weir_finish(relation)) }}
{% endmaterialization %}

{% materialization table, adapter='weir' %}
  {% set relation = this.incorporate(type='table') %}
  {% do weir_start(relation) %}
  {% call statement('main') %} {{ create_table_as(false, relation, sql) }} {% endcall %}
  {{ return(weir_finish(relation)) }}
{% endmaterialization %}

{% materialization incremental, adapter='weir' %}
  {% set relation = this.incorporate(type='table') %}
  {% set strategy = adapter.get_incremental_strategy_macro(context, config.get('incremental_strategy') or 'default') %}
  {% do weir_start(relation) %}
  {% if should_full_refresh() or not load_cached_relation(relation) %}
    {% call statement('main') %} {{ create_table_as(false, relation, sql) }} {% endcall %}
  {% else %}
    {% set new_rows = make_temp_relation(relation) %}
    {% do run_query(create_table_as(true, new_rows, sql)) %}
    {% set on_change = incremental_validate_on_schema_change(config.get('on_schema_change'), default='ignore') %}
    {% set columns = process_schema_changes(on_change, new_rows, relation) or adapter.get_columns_in_relation(relation) %}
    {% call statement('main') %}
      {{ strategy({
        'target_relation': relation, 'temp_relation': new_rows, 'unique_key': config.get('unique_key'),
        'dest_columns': columns,
        'incremental_predicates': config.get('predicates') or config.get('incremental_predicates'),
      }) }}
    {% endcall %}
    {% do run_query(drop_table(new_rows)) %}
  {% endif %}
  {{ return(weir_finish(relation)) }}
{% endmaterialization %}

{% materialization seed, adapter='weir' %}
  {% set relation = this.incorporate(type='table') %}
  {% set rows = load_agate_table() %}
  {% do store_result('agate_table', response='OK', agate_table=rows) %}
  {% do weir_start(relation) %}
  {# In a transaction, DROP and CREATE replace the table in one version. #}
  {% do run_query('begin; ' ~ drop_table(relation)) %}
  {% set create = create_csv_table(model, rows) %}
  {% set insert = load_csv_rows(model, rows) if rows | length else '' %}
  {% do run_query('commit') %}
  {% call noop_statement('main', 'INSERT ' ~ rows | length, 'INSERT', rows | length) %}
    {{ get_csv_sql(create, insert) }}
  {% endcall %}
  {{ return(weir_finish(relation)) }}
{% endmaterialization %}

{% materialization materialized_view, adapter='weir' %}
  {# A job keeps it up, so dbt only makes sure that what follows can read it. #}
  {% set relation = this.incorporate(type='table') %}
  {% if not load_cached_relation(relation) %}
    {% do exceptions.raise_compiler_error(
      'A materialized view is a streaming job in Weir: name this folder under dbt in weir.yaml, and run weir apply'
    ) %}
  {% endif %}
  {% if 'weir.view.definition' not in run_query('show tblproperties ' ~ relation).columns[0].values() %}
    {% do exceptions.raise_compiler_error(relation ~ ' is a table that no job keeps up: drop it, and run weir apply') %}
  {% endif %}
  {{ run_hooks(pre_hooks, inside_transaction=false) }}
  {{ run_hooks(pre_hooks, inside_transaction=true) }}
  {% call noop_statement('main', 'left to weir apply') %} {{ sql }} {% endcall %}
  {{ return(weir_finish(relation)) }}
{% endmaterialization %}
