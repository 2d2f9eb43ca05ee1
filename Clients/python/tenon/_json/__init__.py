"""The JSON of an application's values, in the forms that the libraries for Swift and Java share."""
