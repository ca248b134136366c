package hms

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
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
		viewCols + "numCols": strconv.Itoa(len(schema.Fields)), hive.SparkSchemaKey: string(e.View.Schema),
		"spark.sql.create.version": "4.2.0",
	}
	for key, value := range e.View.Settings {
		params[viewSetting+key] = value
	}
	cols := hive.StructList()
	for i, f := range schema.Fields {
		params[viewCols+"col."+strconv.Itoa(i)] = f.Name
		cols.Items = append(cols.Items, Struct{1: f.Name, 2: hive.TypeName(f.Type)})
	}
	t := hive.DeltaTable(e)
	t[hive.TableStorage] = Struct{hive.StorageColumns: cols, 5: false, 6: int32(-1),
		8: hive.StringList(nil), 9: hive.StructList(), 10: hive.StringMap(nil),
		hive.StorageSerde: Struct{hive.SerdeParameters: hive.StringMap(nil)}}
	t[hive.TableParameters], t[hive.TableType] = hive.StringMap(params), viewType
	t[viewText], t[viewExpanded] = e.View.Spark, e.View.Spark
	return t, nil
}

// viewOf returns what a client says of a view.
func viewOf(t Struct) *catalog.View {
	params := t.StringMap(hive.TableParameters)
	v := &catalog.View{Spark: t.Str(viewText), Within: params[viewWithin+"part.1"]}
	if text := t.Str(viewExpanded); text != "" {
		v.Spark = text
	}
	v.Settings = map[string]string{}
	for _, key := range []string{"spark.sql.ansi.enabled", "spark.sql.session.timeZone"} {
		if value := params[viewSetting+key]; value != "" {
			v.Settings[key] = value
		}
	}
	schema := hive.SparkSchema(params)
	if json.Valid([]byte(schema)) {
		v.Schema = json.RawMessage(schema)
	}
	return v
}
