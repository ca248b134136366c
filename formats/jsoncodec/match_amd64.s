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

// func matchAVX2(members []templateMember, src []byte, i int) int
//
// SI is src, BX its length, and CX the position, which is at most BX when a vector is loaded.
// DI is the current member, R8 its index, and R9 the number of members.
TEXT ·matchAVX2(SB), NOSPLIT, $0-64
	LEAQ         repeated<>(SB), AX
	VPBROADCASTD 0(AX), Y3
	VPBROADCASTD 4(AX), Y4
	VPBROADCASTD 8(AX), Y5
	VPBROADCASTD 12(AX), Y6
	VPBROADCASTD 16(AX), Y7
	MOVQ         members_base+0(FP), DI
	MOVQ         members_len+8(FP), R9
	MOVQ         src_base+24(FP), SI
	MOVQ         src_len+32(FP), BX
	MOVQ         i+48(FP), CX
	XORL         R8, R8
	TESTQ        R9, R9
	JZ           done

member:
	MOVQ (templateMember_before+jsonField_key)(DI), R10
	MOVQ (templateMember_before+jsonField_key+8)(DI), DX
	LEAQ (SI)(CX*1), R11
	ADDQ DX, CX
	CMPQ CX, BX
	JGE  differs

key: // compare DX bytes at R10 and R11
	VMOVDQU   (R11), Y0
	VPCMPEQB  (R10), Y0, Y0
	VPMOVMSKB Y0, AX
	NOTL      AX
	TZCNTL    AX, AX
	SUBQ      AX, DX
	JGT       longKey
	MOVQ      CX, templateMember_start(DI)
	MOVBLZX   (SI)(CX*1), DX
	CMPB      DX, $'"'
	JNE       scalar
	INCQ      CX
	MOVB      $const_classText, templateMember_class(DI)

text:
	SPECIAL(0, AX)
	SPECIAL(32, DX)
	SHLQ   $32, DX
	ORQ    DX, AX
	JZ     longText
	TZCNTQ AX, AX
	LEAQ   1(CX)(AX*1), CX
	CMPB   -1(SI)(CX*1), $'"'
	JNE    done

passed:
	CMPQ CX, BX
	JGE  done
	MOVQ CX, templateMember_end(DI)
	ADDQ $templateMember__size, DI
	INCQ R8
	CMPQ R8, R9
	JLT  member

done:
	VZEROUPPER
	MOVQ R8, ret+56(FP)
	RET

longText:
	ADDQ $64, CX
	CMPQ CX, BX
	JLT  text
	JMP  done

longKey:
	ADDQ $32, R10
	ADDQ $32, R11
	CMPL AX, $32
	JEQ  key

differs:
	MOVQ $-1, R8
	JMP  done

scalar:
	CMPB DX, $'9'
	JHI  literal
	MOVB $const_classDigits, templateMember_class(DI)
	CMPB DX, $'-'
	JNE  number
	MOVB $const_classScalar, templateMember_class(DI)
	INCQ CX

number: // adding 0x50 makes the digits the ten lowest signed bytes
	LEAQ      (SI)(CX*1), R11
	VPADDB    (R11), Y6, Y0
	VPCMPGTB  Y7, Y0, Y0
	VPMOVMSKB Y0, DX // the bytes that are no digits
	TZCNTL    DX, AX
	JLS       done   // all are digits, or the first is not
	CMPB      (R11), $'0'
	JNE       fraction
	CMPL      AX, $1
	JNE       done

fraction:
	CMPB   (R11)(AX*1), $'.'
	JNE    exponent
	MOVB   $const_classScalar, templateMember_class(DI)
	BLSRL  DX, DX
	JZ     done
	TZCNTL DX, AX
	CMPB   -1(R11)(AX*1), $'.'
	JEQ    done

exponent:
	MOVBLZX (R11)(AX*1), DX
	ADDQ    AX, CX
	ORL     $0x20, DX
	CMPB    DX, $'e'
	JNE     passed
	JMP     done

literal:
	MOVB $const_classScalar, templateMember_class(DI)
	MOVL (SI)(CX*1), AX
	ADDQ $4, CX
	CMPL AX, $0x6c6c756e // null
	JEQ  passed
	CMPL AX, $0x65757274 // true
	JEQ  passed
	CMPL AX, $0x736c6166 // fals
	JNE  done
	INCQ CX
	CMPB -1(SI)(CX*1), $'e'
	JEQ  passed
	JMP  done
