package functions

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

func (s set) zones() {
	s.add("from_utc_timestamp", "ts", moment, func(a []column.Scalar) (column.Scalar, error) { return spark.ConvertZone(a[0], "UTC", a[1].Str) })
	s.add("to_utc_timestamp", "ts", moment, func(a []column.Scalar) (column.Scalar, error) { return spark.ConvertZone(a[0], a[1].Str, "UTC") })
	s.add("convert_timezone", "sx?t", moment, func(a []column.Scalar) (column.Scalar, error) {
		from, to, t := "UTC", a[0].Str, a[1]
		if len(a) == 3 {
			from, to, t = to, a[1].Text(), a[2]
		}
		t, err := argument(t, 't')
		if err != nil {
			return t, err
		}
		return spark.ConvertZone(t, from, to)
	})
}
