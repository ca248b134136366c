package jdbc

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/deltalake/column"
)

type postgres struct {
	*pgconn.PgConn
	types *pgtype.Map
}

func (db *Database) connectPostgres(ctx context.Context, u *url.URL, p properties) error {
	settings := url.Values{"connect_timeout": {"30"}}
	if ssl, given := p["ssl"]; given && !strings.EqualFold(ssl, "false") {
		settings.Set("sslmode", "verify-full")
	}
	p.take("ssl")
	for _, name := range []string{"sslmode", "sslrootcert", "sslcert", "sslkey"} {
		if value := p.take(name); value != "" {
			settings.Set(name, value)
		}
	}
	address := url.URL{Scheme: "postgres", Host: u.Host, Path: u.Path, RawQuery: settings.Encode()}
	if user := p.take("user"); user != "" {
		address.User = url.User(user)
	}
	config, err := pgconn.ParseConfig(address.String())
	if err != nil {
		return err
	}
	config.Password = cmp.Or(p.take("password"), config.Password)
	config.RuntimeParams = map[string]string{
		"client_encoding": "UTF8", "DateStyle": "ISO", "standard_conforming_strings": "on", "TimeZone": "UTC",
	}
	if zone := db.zone.Location().String(); strings.Contains(zone, "/") { // PostgreSQL inverts the sign of an offset.
		config.RuntimeParams["TimeZone"] = zone
	}
	if schema := p.take("currentschema"); schema != "" {
		config.RuntimeParams["search_path"] = schema
	}
	if err := p.refuseRest(); err != nil {
		return err
	}
	c, err := pgconn.ConnectConfig(ctx, config)
	if err == nil {
		db.connection = postgres{c, pgtype.NewMap()}
	}
	return err
}

func (c postgres) close() { _ = c.Close(context.Background()) }

func (postgres) lacksTable(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == "42P01"
}

func (c postgres) query(ctx context.Context, text string, row func([][]byte) error) (fields []column.Field, err error) {
	rows := c.ExecParams(ctx, text, nil, nil, nil, nil)
	for _, f := range rows.FieldDescriptions() {
		fields = append(fields, column.Col(f.Name, c.typeOf(f.DataTypeOID, f.TypeModifier)))
	}
	for err == nil && rows.NextRow() {
		err = row(rows.Values())
	}
	_, failure := rows.Close()
	return fields, cmp.Or(err, failure)
}

var postgresKinds = map[uint32]column.Kind{
	pgtype.BoolOID: column.KindBoolean, pgtype.Int2OID: column.KindShort, pgtype.Int4OID: column.KindInteger,
	pgtype.Int8OID: column.KindLong, pgtype.Float4OID: column.KindFloat, pgtype.Float8OID: column.KindDouble,
	pgtype.ByteaOID: column.KindBinary, pgtype.DateOID: column.KindDate,
	pgtype.TimestampOID: column.KindTimestampNTZ, pgtype.TimestamptzOID: column.KindTimestamp,
	pgtype.TimeOID: column.KindTimestampNTZ, pgtype.TimetzOID: column.KindTimestamp,
}

func (c postgres) typeOf(oid uint32, modifier int32) *column.Type {
	if t, known := c.types.TypeForOID(oid); known {
		if array, ok := t.Codec.(*pgtype.ArrayCodec); ok {
			return column.ListOf(c.typeOf(array.ElementType.OID, modifier))
		}
	}
	precision, scale := int(modifier-4)>>16, int(modifier-4)&0xffff
	switch {
	case oid == pgtype.BitOID && modifier == 1:
		return column.Of(column.KindBoolean)
	case oid == pgtype.OIDOID:
		return column.DecimalOf(20, 0)
	case oid != pgtype.NumericOID:
		return column.Of(cmp.Or(postgresKinds[oid], column.KindString))
	case modifier < 0 || scale > precision:
		return column.DecimalOf(column.MaxPrecision, 18)
	}
	return boundedDecimal(precision, scale)
}

func (c postgres) decode(to *column.Vector, text []byte, usual func(*column.Vector, []byte) bool) bool {
	switch to.Type.Kind {
	case column.KindBinary:
		digits, isHex := strings.CutPrefix(string(text), `\x`)
		raw, err := hex.DecodeString(digits)
		return isHex && err == nil && usual(to, raw)
	case column.KindList:
		var array pgtype.Array[pgtype.Text]
		if c.types.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, text, &array) != nil || len(array.Dims) > 1 {
			return false
		}
		for _, element := range array.Elements {
			if !element.Valid {
				to.Children[0].AppendNull()
			} else if !c.decode(to.Children[0], []byte(element.String), usual) {
				return false
			}
		}
		to.AppendElements()
		return true
	case column.KindDate: // A cast ignores what follows the day.
		return !strings.HasSuffix(string(text), " BC") && usual(to, text)
	}
	return usual(to, text)
}
