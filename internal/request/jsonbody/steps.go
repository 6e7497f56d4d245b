package jsonbody

const space = " \t\r\n"

// state is a place in the syntax of JSON.
type state uint8

const (
	beforeValue state = iota
	beforeValueOrEnd
	beforeKey
	beforeKeyOrEnd
	beforeColon
	afterValue

	// These are within a number, true, false or null. Each is named after what it has read last.
	afterMinus
	afterZero
	afterInteger
	afterPoint
	afterFraction
	afterE
	afterSign
	afterExponent
	afterWord
	firstLetter // of the states within the three words

	firstScalar = afterMinus
)

// The table cannot go on from these, because they need a search or the stack of frames.
const (
	inKey state = firstLetter + state(len("tru")+len("fals")+len("nul")) + iota
	inString
	endsScalar
	opensObject
	opensArray
	closes
	broken

	firstAction = inKey
)

// steps has the state that follows each state and byte.
type steps [firstAction][256]state

var (
	inObject, inWatchedObject = newSteps(false, false), newSteps(false, true)
	inArray, inWatchedArray   = newSteps(true, false), newSteps(true, true)
)

// newSteps returns the steps within an object or an array. With watched, they stop at the end of a scalar.
func newSteps(isArray, watched bool) *steps {
	table := new(steps)
	const digits = "0123456789"
	on := func(chars string, to state, from ...state) {
		for _, s := range from {
			for _, c := range []byte(chars) {
				table[s][c] = to
			}
		}
	}
	for s := range firstAction {
		for c := range table[s] {
			table[s][c] = broken
		}
		if s < firstScalar {
			on(space, s, s)
		}
	}

	on("{", opensObject, beforeValue, beforeValueOrEnd)
	on("[", opensArray, beforeValue, beforeValueOrEnd)
	on(`"`, inKey, beforeKey, beforeKeyOrEnd)
	on(`"`, inString, beforeValue, beforeValueOrEnd)
	on(":", beforeValue, beforeColon)
	whole := []state{afterZero, afterInteger, afterFraction, afterExponent, afterWord, afterValue}
	on(space, afterValue, whole...)
	if isArray {
		on(",", beforeValue, whole...)
		on("]", closes, append(whole, beforeValueOrEnd)...)
	} else {
		on(",", beforeKey, whole...)
		on("}", closes, append(whole, beforeKeyOrEnd)...)
	}
	if watched {
		on(space+",]}", endsScalar, afterZero, afterInteger, afterFraction, afterExponent, afterWord)
	}

	on("-", afterMinus, beforeValue, beforeValueOrEnd)
	on("0", afterZero, beforeValue, beforeValueOrEnd, afterMinus)
	on(digits[1:], afterInteger, beforeValue, beforeValueOrEnd, afterMinus)
	on(digits, afterInteger, afterInteger)
	on(".", afterPoint, afterZero, afterInteger)
	on(digits, afterFraction, afterPoint, afterFraction)
	on("eE", afterE, afterZero, afterInteger, afterFraction)
	on("+-", afterSign, afterE)
	on(digits, afterExponent, afterE, afterSign, afterExponent)

	unused := firstLetter
	for _, word := range []string{"true", "false", "null"} {
		from := []state{beforeValue, beforeValueOrEnd}
		for i := range len(word) - 1 {
			on(word[i:i+1], unused, from...)
			from = []state{unused}
			unused++
		}
		on(word[len(word)-1:], afterWord, from...)
	}
	return table
}
