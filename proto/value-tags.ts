// The tags (field number and wire type) of `decree.v1.Value`, for the hand-written codecs of nodes and clients.

export const NULL = 8
export const BOOL = 16
export const INT = 24
export const FLOAT = 33
export const STRING = 42
export const BYTES = 50
export const LIST = 58
export const MAP = 66

/** An item of a list, or a pair of a map. */
export const ITEM = 10

/** The fields of a pair in a map, and of an entry in a result. */
export const KEY = 10
export const VALUE = 18
