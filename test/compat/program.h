/* What the files of the program share: program.c, and a file for what each later release added. */
#ifndef COMPAT_PROGRAM_H
#define COMPAT_PROGRAM_H

#include <kvapp/client.h>
#include <kvapp/node.h>

/* Prints what is not as it was; the program then fails. */
void complain(const char *file, int line, const char *condition);

#define EXPECT(condition) ((condition) ? (void)0 : complain(__FILE__, __LINE__, #condition))

/* program_bd824df.c */
void check_places_bd824df(void);
void set_options_bd824df(struct kvapp_node_options *options);
void use_client_bd824df(const char *address);

/* program_4b95f18.c */
void check_places_4b95f18(void);
void set_options_4b95f18(struct kvapp_node_options *options);
void use_client_4b95f18(const char *address);

/* program_732657f8.c */
void check_places_732657f8(void);
void set_options_732657f8(struct kvapp_node_options *options);
void use_client_732657f8(const char *address);

/* program_e33d4c93.c */
void check_places_e33d4c93(void);
void set_options_e33d4c93(struct kvapp_node_options *options);
void use_client_e33d4c93(const char *address);

/* program_6c11fd36.c */
void check_places_6c11fd36(void);
void set_options_6c11fd36(struct kvapp_node_options *options);

/* program_e2670409.c */
void check_places_e2670409(void);
void use_client_e2670409(const char *address);

/* program_834378b9.c */
void check_places_834378b9(void);
void use_client_834378b9(const char *address);

#endif
