package hms

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
)

// viewType is what a Table says of a view, whose query is in two fields.
const (
	viewType               = "VIRTUAL_VIEW"
	viewText, viewExpanded = 10, 11
	viewWithin, viewCols   = "view.catalogAndNamespace.", "view.query.out."
	viewSetting            = "view.sqlConfig."
)

// viewTable describes a view as Spark does one of its own.
func viewTable(e *catalog.Entry) (Struct, error) {
	var schema deltalake.Schema
	if err := json.Unmarshal(e.View.Schema, &schema); err != nil {
		return nil, fmt.Errorf("view %s.%s has damaged columns: %w", e.Database, e.Name, err)
	}
	params := map[string]string{
		viewWithin + "numParts": "2", viewWithin + "part.0": "spark_catalog", viewWithin + "part.1": cmp.Or(e.View.Within, catalog.Default),
		viewCols + "numCols": strconv.Itoa(len(schema.Fields)), sparkSchema: string(e.View.Schema), "spark.sql.create.version": "4.2.0",
	}
	for key, value := range e.View.Settings {
		params[viewSetting+key] = value
	}
	cols := structs()
	for i, f := range schema.Fields {
		params[viewCols+"col."+strconv.Itoa(i)] = f.Name
		cols.items = append(cols.items, Struct{1: f.Name, 2: hiveType(f.Type)})
	}
	t := deltaTable(e)
	t[tableStorage] = Struct{storageColumns: cols, 5: false, 6: int32(-1), 8: texts(nil), 9: structs(), 10: pairs(nil), storageSerde: Struct{serdeParameters: pairs(nil)}}
	t[tableParameters], t[tableOf], t[viewText], t[viewExpanded] = pairs(params), viewType, e.View.Spark, e.View.Spark
	return t, nil
}

// hiveNames are Hive's for types that Delta calls otherwise.
var hiveNames = strings.NewReplacer("timestamp_ntz", "timestamp", "long", "bigint", "integer", "int", "short", "smallint", "byte", "tinyint")

func hiveType(t *deltalake.Type) string {
	switch t.Kind {
	case deltalake.KindList:
		return "array<" + hiveType(t.Elem) + ">"
	case deltalake.KindMap:
		return "map<" + hiveType(t.Key) + "," + hiveType(t.Elem) + ">"
	case deltalake.KindStruct:
		var fields []string
		for _, f := range t.Fields {
			if !plainName.MatchString(f.Name) {
				return "string" // Hive cannot parse the type, and Spark has it from sparkSchema
			}
			fields = append(fields, f.Name+":"+hiveType(f.Type))
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	default:
		return hiveNames.Replace(t.String())
	}
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// viewOf returns what a client says of a view.
func viewOf(t Struct) *catalog.View {
	params := t.pairs(tableParameters)
	v := &catalog.View{Spark: t.text(viewText), Within: params[viewWithin+"part.1"]}
	if text := t.text(viewExpanded); text != "" {
		v.Spark = text
	}
	v.Settings = map[string]string{}
	for _, key := range []string{"spark.sql.ansi.enabled", "spark.sql.session.timeZone"} {
		if value := params[viewSetting+key]; value != "" {
			v.Settings[key] = value
		}
	}
	schema := sparkSchemaOf(params)
	if json.Valid([]byte(schema)) {
		v.Schema = json.RawMessage(schema)
	}
	return v
}
