#include "go_asm.h"
#include "textflag.h"

DATA repeated<>+0(SB)/4, $0x02020202
DATA repeated<>+4(SB)/4, $0x21212121
DATA repeated<>+8(SB)/4, $0x5c5c5c5c
DATA repeated<>+12(SB)/4, $0x50505050
DATA repeated<>+16(SB)/4, $0x89898989
GLOBL repeated<>(SB), RODATA|NOPTR, $20

// SPECIAL sets a bit for each of 32 bytes that is a quote, a backslash, a control character or not ASCII. Flipping
// bit 1 swaps the quote with the space, so that one signed comparison finds all but the backslash.
#define SPECIAL(offset, bits) \
	VMOVDQU   offset(SI)(CX*1), Y0; \
	VPXOR     Y3, Y0, Y1;           \
	VPCMPEQB  Y5, Y0, Y0;           \
	VPCMPGTB  Y1, Y4, Y1;           \
	VPOR      Y1, Y0, Y0;           \
	VPMOVMSKB Y0, bits

// func matchAVX2(key *[32]byte, keyLen int, records [][]byte, cursors *cursor) valueClass
//
// R8 points to the current record, R9 behind the last, and DI to the current cursor.
// SI is the record's text, BX its limit, and CX the position, which is at most BX when a vector is loaded.
// Y8 is the key, R10 its length, and R12 has a bit for each of its bytes. R13 is the value's class, and R14 the result.
TEXT ·matchAVX2(SB), NOSPLIT, $0-49
	LEAQ         repeated<>(SB), AX
	VPBROADCASTD 0(AX), Y3
	VPBROADCASTD 4(AX), Y4
	VPBROADCASTD 8(AX), Y5
	VPBROADCASTD 12(AX), Y6
	VPBROADCASTD 16(AX), Y7
	MOVQ         key+0(FP), AX
	VMOVDQU      (AX), Y8
	MOVQ         keyLen+8(FP), R10
	XORL         R12, R12
	BTSQ         R10, R12
	DECQ         R12
	MOVQ         records_base+16(FP), R8
	MOVQ         records_len+24(FP), R9
	LEAQ         (R9)(R9*2), R9
	LEAQ         (R8)(R9*8), R9
	MOVQ         cursors+40(FP), DI
	XORL         R14, R14
	PCALIGN      $32

record:
	MOVQ       (R8), SI
	MOVL       cursor_limit(DI), BX
	MOVQ       cursor_end(DI), AX
	LEAQ       (AX)(R10*1), CX
	MOVQ       CX, cursor_start(DI)
	CMPQ       CX, BX
	JGE        unread
	PREFETCHT0 128(SI)(CX*1)   // for the next members
	PREFETCHT1 16384(SI)(CX*1) // for the next block: records mostly lie one after another
	PREFETCHT1 16448(SI)(CX*1)
	VPCMPEQB   (SI)(AX*1), Y8, Y0
	VPMOVMSKB  Y0, AX
	ANDNL      R12, AX, AX
	JNZ        unread
	MOVBLZX    (SI)(CX*1), DX
	CMPB       DX, $'"'
	JNE        scalar
	INCQ       CX
	MOVL       $const_classText, R13

text:
	SPECIAL(0, AX)
	SPECIAL(32, DX)
	SHLQ   $32, DX
	ORQ    DX, AX
	JZ     longText
	TZCNTQ AX, AX
	LEAQ   1(CX)(AX*1), CX
	CMPB   -1(SI)(CX*1), $'"'
	JNE    unread

passed:
	CMPQ CX, BX
	JGE  unread
	MOVQ CX, cursor_end(DI)

next:
	MOVB R13, cursor_class(DI)
	ORL  R13, R14
	ADDQ $cursor__size, DI
	ADDQ $24, R8
	CMPQ R8, R9
	JNE  record
	VZEROUPPER
	MOVB R14, ret+48(FP)
	RET

longText:
	ADDQ $64, CX
	CMPQ CX, BX
	JLT  text

unread:
	MOVL $const_classUnread, R13
	JMP  next

scalar:
	CMPB DX, $'9'
	JHI  literal
	MOVL $const_classDigits, R13
	CMPB DX, $'-'
	JNE  number
	MOVL $const_classScalar, R13
	INCQ CX

number: // adding 0x50 makes the digits the ten lowest signed bytes
	LEAQ      (SI)(CX*1), R11
	VPADDB    (R11), Y6, Y0
	VPCMPGTB  Y7, Y0, Y0
	VPMOVMSKB Y0, DX // the bytes that are no digits
	TZCNTL    DX, AX
	JLS       unread // all are digits, or the first is not
	CMPB      (R11), $'0'
	JNE       fraction
	CMPL      AX, $1
	JNE       unread

fraction:
	CMPB   (R11)(AX*1), $'.'
	JNE    exponent
	MOVL   $const_classScalar, R13
	BLSRL  DX, DX
	JZ     unread
	TZCNTL DX, AX
	CMPB   -1(R11)(AX*1), $'.'
	JEQ    unread

exponent:
	MOVBLZX (R11)(AX*1), DX
	ADDQ    AX, CX
	ORL     $0x20, DX
	CMPB    DX, $'e'
	JNE     passed
	JMP     unread

literal:
	MOVL $const_classScalar, R13
	MOVL (SI)(CX*1), AX
	ADDQ $4, CX
	CMPL AX, $0x6c6c756e // null
	JEQ  passed
	CMPL AX, $0x65757274 // true
	JEQ  passed
	CMPL AX, $0x736c6166 // fals
	JNE  unread
	INCQ CX
	CMPB -1(SI)(CX*1), $'e'
	JEQ  passed
	JMP  unread
