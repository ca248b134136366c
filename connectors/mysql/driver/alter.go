package driver

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pingcap/tidb/pkg/parser/ast"
	tidb "github.com/pingcap/tidb/pkg/parser/mysql"
	"github.com/pingcap/tidb/pkg/parser/opcode"
	"github.com/pingcap/tidb/pkg/parser/types"
)

// An alteration applies an ALTER TABLE to a schema, and finds out whether it leaves the existing rows as they are. It does
// no I/O.
type alteration struct {
	*schema
	mirror bool // the rows are kept by key and column name, so these matter too
	strict bool // the session refuses values that do not fit

	before map[string]columnType // clauses refer to the columns as they were before the statement
	added  []string
}

// apply returns why the rows may have changed, or "" if they have not.
func (a *alteration) apply(clauses []*ast.AlterTableSpec) (why string) {
	a.before = maps.Clone(a.Columns)
	for _, c := range clauses { // options give new columns their character set, and other clauses may reuse names
		why = cmp.Or(why, a.options(c.Options))
		if c.OldColumnName != nil {
			delete(a.Columns, c.OldColumnName.Name.L)
		}
	}
	for _, c := range clauses {
		why = cmp.Or(why, a.clause(c))
	}
	return why
}

func (a *alteration) options(all []*ast.TableOption) (why string) {
	for _, o := range all {
		if o.Tp == ast.TableOptionEngine && !strings.EqualFold(o.StrValue, "InnoDB") {
			why = "its storage engine was changed"
		}
		if o.Tp == ast.TableOptionCharset || o.Tp == ast.TableOptionCollate {
			a.Charset = charsetOf(o.StrValue)
		}
		if o.Tp != ast.TableOptionCharset || o.UintValue != ast.TableOptionCharsetWithConvertTo {
			continue
		}
		for name, t := range a.Columns {
			if t.Charset == "" || t.Charset == "binary" || t.Charset == a.Charset {
				continue
			}
			if a.Charset != "utf8mb4" {
				why = "it was converted to a character set that may lack some characters"
			}
			if !isASCII([]byte(strings.Join(t.Members, ""))) { // the server keeps the members' bytes, and values then match none
				why = "the members of an ENUM or SET were converted to another character set"
			}
			if blobBytes[t.Kind] > 0 {
				t.Kind = tidb.TypeLongBlob // the server may choose a larger type
			}
			t.Charset = a.Charset
			a.Columns[name] = t
		}
	}
	return why
}

// renamed returns a reason if a column that a query reads loses its name, or "".
func renamed(clauses []*ast.AlterTableSpec, reads func(column string) bool) string {
	for _, c := range clauses {
		old := c.OldColumnName
		keepsName := c.Tp == ast.AlterTableChangeColumn && c.NewColumns[0].Name.Name.L == old.Name.L
		if old != nil && !keepsName && reads(old.Name.O) {
			return fmt.Sprintf("column %s was renamed or dropped", old.Name)
		}
	}
	return ""
}

// forMirror returns a reason that only a mirror has.
func (a *alteration) forMirror(format string, args ...any) string {
	if !a.mirror {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

const keyChanged = "its primary key was changed"

func (a *alteration) clause(c *ast.AlterTableSpec) (why string) {
	isKey := func(c *ast.Constraint) bool { return c != nil && c.Tp == ast.ConstraintPrimaryKey }
	switch c.Tp {
	case ast.AlterTableAddColumns, ast.AlterTableAddConstraint:
		if isKey(c.Constraint) || slices.ContainsFunc(c.NewConstraints, isKey) {
			why = a.forMirror(keyChanged)
		}
		for _, def := range c.NewColumns {
			why = cmp.Or(why, a.add(def, c.IfNotExists))
		}
	case ast.AlterTableDropColumn:
		name := c.OldColumnName.Name.L
		if a.before[name].Key {
			why = a.forMirror(keyChanged)
		}
		if a.mirror && !slices.Contains(a.Dropped, name) {
			a.Dropped = append(a.Dropped, name)
		}
	case ast.AlterTableModifyColumn:
		return a.modify(c.NewColumns[0].Name.Name, c.NewColumns[0])
	case ast.AlterTableChangeColumn:
		return a.modify(c.OldColumnName.Name, c.NewColumns[0])
	case ast.AlterTableRenameColumn:
		t := a.before[c.OldColumnName.Name.L]
		t.Name = c.NewColumnName.Name.O
		a.Columns[c.NewColumnName.Name.L] = t
		return a.forMirror("column %s was renamed", c.OldColumnName.Name)
	case ast.AlterTableDropPrimaryKey:
		return a.forMirror(keyChanged)
	case ast.AlterTableDropIndex:
		if strings.EqualFold(c.Name, "PRIMARY") {
			return a.forMirror(keyChanged)
		}
	case ast.AlterTableDropPartition, ast.AlterTableTruncatePartition, ast.AlterTableExchangePartition:
		return "a partition was dropped, truncated or exchanged"
	case ast.AlterTableReorganizePartition:
		for _, p := range c.PartDefinitions {
			if _, isList := p.Clause.(*ast.PartitionDefinitionClauseIn); isList {
				return "a list partition was reorganized, which deletes the rows of values that are left out"
			}
		}
	case ast.AlterTableOption, ast.AlterTableRenameTable, ast.AlterTableAlterColumn, ast.AlterTableDropForeignKey, ast.AlterTableLock,
		ast.AlterTableAlgorithm, ast.AlterTableRenameIndex, ast.AlterTableForce, ast.AlterTableAddPartitions, ast.AlterTableCoalescePartitions,
		ast.AlterTablePartition, ast.AlterTableRemovePartitioning, ast.AlterTableRebuildPartition, ast.AlterTableCheckPartitions,
		ast.AlterTableOptimizePartition, ast.AlterTableEnableKeys, ast.AlterTableDisableKeys, ast.AlterTableWithValidation,
		ast.AlterTableWithoutValidation, ast.AlterTableSecondaryLoad, ast.AlterTableSecondaryUnload, ast.AlterTableAlterCheck,
		ast.AlterTableDropCheck, ast.AlterTableIndexInvisible, ast.AlterTableOrderByColumns:
	default:
		return "it was altered in a way that may change its rows"
	}
	return why
}

func (a *alteration) add(def *ast.ColumnDef, ifAbsent bool) string {
	name, t := def.Name.Name, typeOf(def, a.Charset)
	if _, exists := a.Columns[name.L]; exists && ifAbsent {
		return ""
	}
	fill, constant := initialValue(def, t)
	if constant {
		t.Fill = fill
	}
	a.Columns[name.L], a.added = t, append(a.added, name.L)
	_, existed := a.before[name.L]
	switch {
	case existed || slices.Contains(a.Dropped, name.L):
		return a.forMirror("column %s was dropped and added again", name)
	case !constant:
		return a.forMirror("column %s was added with values that only the server knows", name)
	}
	return ""
}

func (a *alteration) modify(name ast.CIStr, def *ast.ColumnDef) string {
	from, to := a.before[name.L], typeOf(def, a.Charset)
	newKey := to.Key
	to.Key, to.NotNull, to.Fill = to.Key || from.Key, to.NotNull || from.Key, from.Fill
	a.Columns[def.Name.Name.L] = to
	// Even a strict session replaces the nulls of a TIMESTAMP that becomes NOT NULL.
	losesNulls := to.NotNull && !from.NotNull && (!a.strict || to.Kind == tidb.TypeTimestamp)
	switch {
	case losesNulls || from.Generated || to.Generated || to.Counter && !from.Counter || !holdsAll(from, to):
		return fmt.Sprintf("the definition of column %s was changed in a way that may rewrite its values", name)
	case from.Name != to.Name:
		return a.forMirror("column %s was renamed", name)
	case newKey:
		return a.forMirror(keyChanged)
	}
	return ""
}

var (
	integers  = []byte{tidb.TypeTiny, tidb.TypeShort, tidb.TypeInt24, tidb.TypeLong, tidb.TypeLonglong}
	blobBytes = map[byte]int{tidb.TypeTinyBlob: 1<<8 - 1, tidb.TypeBlob: 1<<16 - 1, tidb.TypeMediumBlob: 1<<24 - 1, tidb.TypeLongBlob: 1<<32 - 1}
)

// holdsAll tells whether every value of one type reads the same after it is converted to another.
func holdsAll(from, to columnType) bool {
	a, b := from.Kind, to.Kind
	sameCharset := strings.TrimSuffix(from.Charset, "mb3") == strings.TrimSuffix(to.Charset, "mb3")
	if !sameCharset && (to.Charset != "utf8mb4" || from.Charset == "binary") || from.Unsigned != to.Unsigned {
		return false
	}
	switch {
	case slices.Contains(integers, a):
		return slices.Index(integers, b) >= slices.Index(integers, a)
	case blobBytes[b] > 0 && to.Length > 0: // the server chooses the type of TEXT(n)
		return false
	case blobBytes[a] > 0:
		return sameCharset && blobBytes[b] >= blobBytes[a]
	case a == tidb.TypeVarchar && blobBytes[b] > 0:
		return blobBytes[b] >= 4*from.Length
	case a != b:
		return false
	case a == tidb.TypeVarchar, a == tidb.TypeString && to.Charset != "binary": // BINARY is padded
		return to.Length >= from.Length
	case a == tidb.TypeEnum, a == tidb.TypeSet:
		old, now := from.Members, to.Members
		return len(now) >= len(old) && slices.Equal(old, now[:len(old)])
	case a == tidb.TypeNewDecimal:
		return to.Scale == from.Scale && to.Length >= from.Length && to.Length <= maxDigits
	case a == tidb.TypeDatetime, a == tidb.TypeTimestamp:
		return to.Scale >= from.Scale
	case a == tidb.TypeYear:
		return true
	}
	return from.Length == to.Length && from.Scale == to.Scale
}

var (
	plainNumber = regexp.MustCompile(`^-?\d+(?:\.(\d+))?$`)
	plainText   = regexp.MustCompile(`^(?:[ -~]*[!-~])?$`) // ASCII without a trailing space
)

// initialValue returns the value that a new column has in existing rows, nil for null. constant is false unless the
// statement alone tells it: the server evaluates expressions, and rounds, pads and converts many literals.
func initialValue(def *ast.ColumnDef, t columnType) (value *string, constant bool) {
	var given ast.ExprNode
	explicitNull := false
	for _, o := range def.Options {
		explicitNull = explicitNull || o.Tp == ast.ColumnOptionNull
		if o.Tp == ast.ColumnOptionDefaultValue {
			given = o.Expr
		}
	}
	kind := t.Kind
	number := slices.Contains(integers, kind) || kind == tidb.TypeNewDecimal && t.Length <= maxDigits
	text := types.IsTypeChar(kind) && t.Charset != "binary"
	sign := ""
	if minus, ok := given.(*ast.UnaryOperationExpr); ok && minus.Op == opcode.Minus && number {
		sign, given = "-", minus.V
	}
	literal, isLiteral := given.(ast.ValueExpr)
	switch {
	case t.Counter || t.Generated || t.Key || given != nil && !isLiteral:
		return nil, false
	case given == nil && !t.NotNull: // explicit_defaults_for_timestamp decides about a plain TIMESTAMP
		return nil, kind != tidb.TypeTimestamp || explicitNull
	case given == nil && number:
		return new("0"), true
	case given == nil && kind == tidb.TypeEnum:
		return new(t.Members[0]), plainText.MatchString(t.Members[0])
	case given == nil:
		return new(""), text || types.IsTypeBlob(kind) || kind == tidb.TypeSet
	case literal.GetValue() == nil:
		return nil, true
	}
	value = new(sign + fmt.Sprint(literal.GetValue()))
	_, isString := literal.GetValue().(string)
	if number {
		digits := plainNumber.FindStringSubmatch(*value)
		return value, digits != nil && len(digits[1]) <= t.Scale
	}
	return value, isString && plainText.MatchString(*value) && (text || kind == tidb.TypeEnum && slices.Contains(t.Members, *value))
}
