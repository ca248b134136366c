package from

// textComponents holds the rules of the components for attributes, text and JSON.
var textComponents = map[string]propertyRules{
	"RouteOnAttribute": {},
	"RouteOnContent":   {defaults{"Content Buffer Size": "1 MB"}, defaults{"Character Set": "UTF-8"}},
	"ExtractText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB"},
		fixed: defaults{
			"Character Set": "UTF-8", "Enable Canonical Equivalence": "false", "Permit Whitespace and Comments in Pattern": "false",
			"Enable Literal Parsing of the Pattern": "false", "Enable Unicode Predefined Character Classes": "false",
			"Enable Unix Lines Mode": "false",
		},
	},
	"AttributesToJSON": {defaults{"Pretty Print": "false"}, defaults{"JSON Handling Strategy": "ESCAPED"}},
	"AttributesToCSV":  {},
	"RouteText":        {fixed: defaults{"Character Set": "UTF-8", "Grouping Regular Expression": ""}},
	"EvaluateJsonPath": {irrelevant: defaults{"Max String Length": "20 MB"}},
	"FlattenJson": {
		irrelevant: defaults{"flatten-json-pretty-print-json": "false", "Pretty Print JSON": "false"},
		fixed: defaults{
			"flatten-json-return-type": "flatten", "Return Type": "flatten", "flatten-json-character-set": "UTF-8", "Character Set": "UTF-8",
			"Ignore Reserved Characters": "false",
		},
	},
	"UpdateAttribute": {
		irrelevant: defaults{"Stateful Variables Initial Value": "*", "Cache Value Lookup Cache Size": "*", "canonical-value-lookup-cache-size": "*"},
		fixed:      defaults{"Store State": "Do not store state"},
	},
	"SplitJson": {irrelevant: defaults{"Max String Length": "20 MB"}},
	"ReplaceText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB", "Text to Prepend": "*", "Text to Append": "*"},
		fixed:      defaults{"Character Set": "UTF-8"},
	},
	"JoltTransformJSON": {
		irrelevant: defaults{"jolt-custom-class": "", "jolt-custom-modules": "", "Max String Length": "20 MB", "Pretty Print": "false", "Transform Cache Size": "*", "Retain Unicode Escape Sequences": "*"},
		fixed:      defaults{"JSON Source": "FLOW_FILE"},
	},
}
