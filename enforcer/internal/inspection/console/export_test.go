package console

import "time"

// Question returns the message that asks for a Share.
func Question(from string) []byte { return encode(&message{From: from}) }

// QuestionForPast returns the message that asks for a history.
func QuestionForPast(from string, age time.Duration) []byte {
	return encode(&message{From: from, AskPast: &pastQuestion{Age: age, Limits: []uint64{1}}})
}

// QuestionForClients returns the message that asks for a search.
func QuestionForClients(from, text string) []byte {
	return encode(&message{From: from, Search: &searchQuestion{Text: text}})
}

// Merge adds up Shares.
var Merge = merge
