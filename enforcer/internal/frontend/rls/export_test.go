package rls

// UnmarshalCall unmarshals a call whose entries may have any bytes.
var UnmarshalCall = unmarshalCall
