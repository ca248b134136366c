package dialect

// These names were built in when users could first declare functions, so no user has a function of one. The lists
// are closed: a function that is added to the catalog yields to a declared one.

// flowNames are the functions that dynamic trees can call.
const flowNames = `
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

// jobNames are the further names that are reserved.
const jobNames = `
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
