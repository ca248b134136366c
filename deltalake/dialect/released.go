package dialect

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// These names were built in when users could first declare functions, so no user has a function of one. The lists
// are closed: a function that is added to the catalog yields to a declared one.

// releasedFlowNames are the functions of released flows.
const releasedFlowNames = `
	abs add_months array array_append array_compact array_contains array_distinct array_join array_max array_min
	array_position array_remove array_size assert_true base64 cardinality ceil ceiling char_length coalesce concat
	concat_ws contains convert_timezone crc32 date date_add date_diff date_format date_sub date_trunc datediff day
	dayofmonth dayofweek dayofyear element_at endswith exp floor from_unixtime from_utc_timestamp greatest hex hour
	ifnull initcap instr last_day lcase least left length ln locate log10 log2 lower lpad ltrim make_date map
	map_contains_key map_keys map_values md5 minute mod month nullif nvl optional origin parse_json pow power quarter
	regexp_count regexp_extract regexp_extract_all regexp_like regexp_replace repeat replace reverse right round rpad
	rtrim second sha sha1 sha2 sha256 sign signum size slice sort_array split split_part sqrt startswith substr
	substring tick timestamp_micros timestamp_millis timestamp_seconds to_date to_json to_timestamp to_utc_timestamp
	translate trim trunc try_element_at ucase unbase64 unhex unix_date unix_micros unix_millis unix_seconds
	unix_timestamp upper url_decode url_encode weekday weekofyear xxhash64 year`

// releasedJobNames are the further names that released SQL jobs reserved.
const releasedJobNames = `
	acos any any_value approx_count_distinct array_agg ascii asin atan atan2 avg bit_count bool_and bool_or btrim cast
	cbrt char character_length chr collect collect_list collect_set convert_tz cos cosh count count_if cube cume_dist
	cumulate current_date current_row_timestamp current_timestamp current_watermark date_part degrees dense_rank
	descriptor e every explode extract first first_value from_base64 get_json_object grouping grouping_id hop if
	isnotnull isnull json_array json_exists json_object json_query json_string json_value lag last last_value lead
	listagg localtimestamp log max max_by mean min min_by named_struct next now nth_value ntile nvl2 octet_length
	overlay percent_rank pi pmod posexplode position prev proctime radians rand rand_integer random rank regexp
	regexp_substr rlike rollup row row_number session session_window shiftleft shiftright sin sinh some split_index
	std stddev stddev_pop stddev_samp str_to_map string_agg struct substring_index sum tan tanh timestampadd
	timestampdiff to_base64 to_timestamp_ltz truncate try_cast tumble unnest uuid var_pop var_samp variance week
	window`

// plainSchema returns what released jobs got for schema_of_json, if they accepted the call.
func (c *call) plainSchema() (schema string, ok bool) {
	if !c.plainSchemas || c.name != "schema_of_json" || len(c.args) > 1 {
		return "", false
	}
	var sample any
	d := json.NewDecoder(strings.NewReader(c.word(0)))
	d.UseNumber()
	ok = d.Decode(&sample) == nil
	return plainSchemaOf([]any{sample}), ok
}

func plainSchemaOf(samples []any) string {
	kinds, fields := map[string]bool{}, map[string][]any{}
	var elements []any
	for _, sample := range samples {
		switch x := sample.(type) {
		case bool:
			kinds["BOOLEAN"] = true
		case string:
			kinds["STRING"] = true
		case json.Number:
			if _, err := x.Int64(); err == nil {
				kinds["BIGINT"] = true
			} else {
				kinds["DOUBLE"] = true
			}
		case []any:
			kinds["ARRAY"], elements = true, append(elements, x...)
		case map[string]any:
			kinds["STRUCT"] = true
			for name, member := range x {
				fields[name] = append(fields[name], member)
			}
		}
	}
	switch kind := strings.Join(slices.Sorted(maps.Keys(kinds)), " "); kind {
	case "BOOLEAN", "BIGINT", "DOUBLE", "BIGINT DOUBLE":
		return strings.TrimPrefix(kind, "BIGINT ")
	case "ARRAY":
		return "ARRAY<" + plainSchemaOf(elements) + ">"
	case "STRUCT":
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			written := name
			word := syntax.Lex(name, syntax.Spark)[0]
			if word.Kind != syntax.WordToken || word.Text != name || name[0] >= '0' && name[0] <= '9' {
				written = syntax.QuoteName(name, syntax.Spark)
			}
			parts = append(parts, written+": "+plainSchemaOf(fields[name]))
		}
		return "STRUCT<" + strings.Join(parts, ", ") + ">"
	}
	return "STRING"
}
