package wire

// A DataType has one field set.
type DataType struct {
	Null              *Empty        `pb:"1"`
	Binary            *Empty        `pb:"2"`
	Boolean           *Empty        `pb:"3"`
	Byte              *Empty        `pb:"4"`
	Short             *Empty        `pb:"5"`
	Integer           *Empty        `pb:"6"`
	Long              *Empty        `pb:"7"`
	Float             *Empty        `pb:"8"`
	Double            *Empty        `pb:"9"`
	Decimal           *DecimalType  `pb:"10"`
	String            *StringType   `pb:"11"`
	Char              *CharType     `pb:"12"`
	VarChar           *CharType     `pb:"13"`
	Date              *Empty        `pb:"14"`
	Timestamp         *Empty        `pb:"15"`
	TimestampNTZ      *Empty        `pb:"16"`
	CalendarInterval  Refused       `pb:"17"`
	YearMonthInterval *IntervalType `pb:"18"`
	DayTimeInterval   *IntervalType `pb:"19"`
	Array             *ArrayType    `pb:"20"`
	Struct            *StructType   `pb:"21"`
	Map               *MapType      `pb:"22"`
	UDT               Refused       `pb:"23"`
	Unparsed          *UnparsedType `pb:"24"`
	Variant           *Empty        `pb:"25"`
	Geometry          Refused       `pb:"26"`
	Geography         Refused       `pb:"27"`
	Time              Refused       `pb:"28"`
}

// The types that have parameters.
type (
	DecimalType struct {
		Scale     *int32 `pb:"1"`
		Precision *int32 `pb:"2"`
	}
	StringType struct {
		Collation string `pb:"2"`
	}
	CharType struct {
		Length int32 `pb:"1"`
	}
	IntervalType struct {
		StartField *int32 `pb:"1"`
		EndField   *int32 `pb:"2"`
	}
	ArrayType struct {
		ElementType  *DataType `pb:"1"`
		ContainsNull bool      `pb:"2"`
	}
	MapType struct {
		KeyType           *DataType `pb:"1"`
		ValueType         *DataType `pb:"2"`
		ValueContainsNull bool      `pb:"3"`
	}
	StructType struct {
		Fields []*StructField `pb:"1"`
	}
	StructField struct {
		Name     string    `pb:"1"`
		DataType *DataType `pb:"2"`
		Nullable bool      `pb:"3"`
		Metadata string    `pb:"4"` // JSON
	}
	UnparsedType struct {
		DataTypeString string `pb:"1"`
	}
)
