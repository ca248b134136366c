package column

import (
	"math"
	"math/bits"
	"strconv"
)

// Arithmetic on unscaled decimal values. Nothing here allocates. Rounding is half away from zero, as in Spark, and
// ok is false when a result has more than 38 digits.

// MaxPrecision is the largest number of digits of a decimal.
const MaxPrecision = 38

var powersOfTen = func() (p [MaxPrecision + 1]Decimal) {
	p[0] = Decimal{0, 1}
	for i := 1; i < len(p); i++ {
		hi, lo := bits.Mul64(p[i-1].Lo, 10)
		p[i] = Decimal{p[i-1].Hi*10 + int64(hi), lo}
	}
	return p
}()

// Int64 returns the unscaled value; ok is false when it needs more than 64 bits.
func (d Decimal) Int64() (x int64, ok bool) { return int64(d.Lo), d.Hi == int64(d.Lo)>>63 }

// Abs returns the absolute value.
func (d Decimal) Abs() Decimal {
	if d.Hi < 0 {
		return d.Neg()
	}
	return d
}

// Add returns d + e, which have the same scale.
func (d Decimal) Add(e Decimal) (sum Decimal, ok bool) {
	lo, carry := bits.Add64(d.Lo, e.Lo, 0)
	sum = Decimal{d.Hi + e.Hi + int64(carry), lo}
	return sum, (d.Hi^sum.Hi)&(e.Hi^sum.Hi) >= 0 && sum.Fits(MaxPrecision)
}

// Sub returns d - e, which have the same scale.
func (d Decimal) Sub(e Decimal) (difference Decimal, ok bool) { return d.Add(e.Neg()) }

// Mul returns d * e without its last drop digits, rounded. The scale of the product is the sum of both scales
// minus drop.
func (d Decimal) Mul(e Decimal, drop int) (product Decimal, ok bool) {
	a, b := magnitude(d), e.Abs()
	w, _ := a.mul(b.Lo)
	if b.Hi != 0 {
		high, _ := a.mul(uint64(b.Hi))
		var carry uint64
		for i := 1; i < len(w); i++ {
			w[i], carry = bits.Add64(w[i], high[i-1], carry)
		}
	}
	return w.round(drop).decimal(d.Hi^e.Hi < 0)
}

// Div returns d * 10^shift / e, rounded. The scale of the quotient is that of d minus that of e plus shift, which
// must not be negative. ok is false when e is zero.
func (d Decimal) Div(e Decimal, shift int) (quotient Decimal, ok bool) {
	w, ok := magnitude(d).shift(shift)
	if !ok || e == (Decimal{}) {
		return Decimal{}, false
	}
	by := e.Abs()
	q, rest := w.divide(by)
	lo, borrow := bits.Sub64(by.Lo, rest.Lo, 0)
	if rest.Cmp(Decimal{by.Hi - rest.Hi - int64(borrow), lo}) >= 0 {
		q = q.next()
	}
	return q.decimal(d.Hi^e.Hi < 0)
}

// QuoRem returns d / e truncated towards zero and the remainder, which has the sign of d. e must not be zero.
func (d Decimal) QuoRem(e Decimal) (quotient, remainder Decimal) {
	q, remainder := magnitude(d).divide(e.Abs())
	quotient, _ = q.decimal(d.Hi^e.Hi < 0)
	if d.Hi < 0 {
		remainder = remainder.Neg()
	}
	return quotient, remainder
}

// Round brings an unscaled value from one scale to another, and rounds when that drops digits. A scale may be
// negative.
func (d Decimal) Round(from, to int) (rounded Decimal, ok bool) {
	if x, small := d.Int64(); small && to < from && from-to <= 18 {
		unit, sign := powersOfTen[from-to].Lo, x>>63
		size := (uint64((x^sign)-sign) + unit/2) / unit
		return DecimalFromInt64((int64(size) ^ sign) - sign), true
	}
	if to < from {
		return magnitude(d).round(from - to).decimal(d.Hi < 0)
	}
	w, fits := magnitude(d).shift(to - from)
	rounded, ok = w.decimal(d.Hi < 0)
	return rounded, ok && fits
}

// Float returns the floating-point number nearest to the value at the given scale.
func (d Decimal) Float(scale int) float64 {
	x, small := d.Int64()
	if small && x < 1<<53 && x > -1<<53 && scale <= 22 {
		return float64(x) / math.Pow10(scale) // both are exact, so the quotient is rounded once
	}
	var buf [48]byte
	f, _ := strconv.ParseFloat(string(d.AppendText(buf[:0], scale)), 64) //nolint:errcheck // digits
	return f
}

// DecimalFromFloat rounds the shortest decimal text of x to the given scale, as Spark does: 2.675 becomes 2.68
// although its binary value is slightly smaller. ok is false for NaN and the infinities too.
func DecimalFromFloat(x float64, scale int) (d Decimal, ok bool) {
	size, unit := math.Abs(x), math.Pow10(scale)
	switch scaled := size * unit; {
	case scaled < 1e14 && scale >= 0 && scale <= 22:
		// The tie has at most 15 digits, so the text of x reaches it exactly when x reaches its nearest float.
		n := int64(scaled)
		if size >= (float64(n)+0.5)/unit {
			n++
		}
		d, ok = DecimalFromInt64(n), true
	case size <= math.MaxFloat64:
		var buf [32]byte
		text := strconv.AppendFloat(buf[:0], size, 'e', -1, 64)
		digits, count, i := int64(0), 0, 0
		for ; text[i] != 'e'; i++ {
			if text[i] != '.' {
				digits, count = digits*10+int64(text[i]-'0'), count+1
			}
		}
		exponent, _ := strconv.Atoi(string(text[i+1:])) //nolint:errcheck // digits
		d, ok = DecimalFromInt64(digits).Round(count-1-exponent, scale)
	}
	if x < 0 {
		d = d.Neg()
	}
	return d, ok
}

// AppendText appends the value with scale digits after the point.
func (d Decimal) AppendText(dst []byte, scale int) []byte {
	if d.Hi < 0 {
		dst = append(dst, '-')
	}
	var buf [40]byte
	digits := buf[:0]
	w := magnitude(d)
	if w[1] == 0 {
		digits = strconv.AppendUint(digits, w[0], 10)
	} else {
		high, low := bits.Div64(w[1], w[0], 1e19)
		digits = strconv.AppendUint(digits, high, 10)
		digits = digits[:len(digits)+19]
		for i := range 19 {
			digits[len(digits)-1-i], low = '0'+byte(low%10), low/10
		}
	}
	whole := max(0, len(digits)-scale)
	dst = append(dst, digits[:whole]...)
	if whole == 0 {
		dst = append(dst, '0')
	}
	if scale <= 0 {
		return dst
	}
	dst = append(dst, '.')
	for range scale - len(digits) {
		dst = append(dst, '0')
	}
	return append(dst, digits[whole:]...)
}

// uint256 holds intermediate results, with the least significant word first.
type uint256 [4]uint64

func magnitude(d Decimal) uint256 {
	d = d.Abs()
	return uint256{d.Lo, uint64(d.Hi)}
}

func (w uint256) decimal(negative bool) (Decimal, bool) {
	d := Decimal{int64(w[1]), w[0]}
	ok := w[2]|w[3] == 0 && d.Hi >= 0 && d.Cmp(powersOfTen[MaxPrecision]) < 0
	if negative {
		d = d.Neg()
	}
	return d, ok
}

func (w uint256) next() uint256 {
	carry := uint64(1)
	for i := range w {
		w[i], carry = bits.Add64(w[i], 0, carry)
	}
	return w
}

func (w uint256) mul(by uint64) (product uint256, carry uint64) {
	for i := range w {
		hi, lo := bits.Mul64(w[i], by)
		product[i], carry = bits.Add64(lo, carry, 0)
		carry += hi
	}
	return product, carry
}

// shift multiplies by 10^n.
func (w uint256) shift(n int) (uint256, bool) {
	for ; n > 0; n -= 19 {
		var carry uint64
		w, carry = w.mul(powersOfTen[min(n, 19)].Lo)
		if carry != 0 {
			return w, false
		}
	}
	return w, true
}

// round divides by 10^n.
func (w uint256) round(n int) uint256 {
	if n <= 0 {
		return w
	}
	for ; n > 19; n -= 19 {
		w, _ = w.divide(powersOfTen[19])
	}
	w, rest := w.divide(powersOfTen[n])
	if rest.Lo >= powersOfTen[n].Lo/2 {
		return w.next()
	}
	return w
}

// divide is long division by a positive number (Knuth's algorithm D).
func (w uint256) divide(by Decimal) (q uint256, rest Decimal) {
	if by.Hi == 0 {
		for i := len(w) - 1; i >= 0; i-- {
			if rest.Lo|w[i] != 0 {
				q[i], rest.Lo = bits.Div64(rest.Lo, w[i], by.Lo)
			}
		}
		return q, rest
	}
	s := uint(bits.LeadingZeros64(uint64(by.Hi)))
	v1, v0 := uint64(by.Hi)<<s|by.Lo>>(64-s), by.Lo<<s
	var u [5]uint64
	for i, x := range w {
		u[i] |= x << s
		u[i+1] = x >> (64 - s)
	}
	for j := 2; j >= 0; j-- {
		digit := uint64(math.MaxUint64)
		if u[j+2] < v1 {
			digit, _ = bits.Div64(u[j+2], u[j+1], v1)
		}
		p, _ := uint256{v0, v1}.mul(digit)
		var borrow uint64
		for i := range 3 {
			u[j+i], borrow = bits.Sub64(u[j+i], p[i], borrow)
		}
		for ; borrow != 0; digit-- { // the estimate is at most two too large
			var carry uint64
			for i, x := range [3]uint64{v0, v1} {
				u[j+i], carry = bits.Add64(u[j+i], x, carry)
			}
			borrow -= carry
		}
		q[j] = digit
	}
	return q, Decimal{int64(u[1] >> s), u[0]>>s | u[1]<<(64-s)}
}
