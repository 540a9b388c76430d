/* See meson.build: this program only has to link. */
int main(void)
{
    return 0;
}
