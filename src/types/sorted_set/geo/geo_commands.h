/* Helpers that the geo commands share. */
#ifndef TYPES_SORTED_SET_GEO_GEO_COMMANDS_H
#define TYPES_SORTED_SET_GEO_GEO_COMMANDS_H

#include "store/commands/arguments.h"
#include "types/sorted_set/geo/points.h"

/* Reads a longitude and a latitude. */
bool parse_point(struct store *store, struct reader *arguments, struct geo_point *ret_point);

/* Reads a unit of length, and returns its length in metres. */
bool parse_unit(struct store *store, struct slice argument, double *ret_metres);

/* Puts a distance with four digits after the decimal point. */
void put_distance(struct store *store, double distance);

/* Puts an array with the longitude and the latitude. */
void put_point(struct store *store, const struct geo_point *point);

/* ---- search.c ---- */

void execute_georadius(struct store *store, struct reader *arguments, struct reply *reply);
void execute_georadiusbymember(struct store *store, struct reader *arguments, struct reply *reply);
void execute_geosearch(struct store *store, struct reader *arguments, struct reply *reply);
void execute_geosearchstore(struct store *store, struct reader *arguments, struct reply *reply);

#endif
