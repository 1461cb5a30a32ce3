/* Joins a Wi-Fi network with ESP-IDF 5 and runs the device. */
#include <stdatomic.h>
#include <stdio.h>

#include "esp_event.h"
#include "esp_netif.h"
#include "esp_random.h"
#include "esp_wifi.h"
#include "nvs_flash.h"

#include "device.h"

#define NETWORK_NAME "my network"
#define NETWORK_PASSWORD "my password"
#define CLIENT_ID "door-7"
static const hf_server server = {"broker.example", 1883};

static atomic_int got_address;

static bool joined(void)
{
	return atomic_exchange(&got_address, 0);
}

static void on_network(void *user, esp_event_base_t base, int32_t id, void *data)
{
	if (base == IP_EVENT)
		atomic_store(&got_address, 1);
	else if (id == WIFI_EVENT_STA_START || id == WIFI_EVENT_STA_DISCONNECTED)
		esp_wifi_connect();
}

static void start_wifi(void)
{
	wifi_init_config_t driver = WIFI_INIT_CONFIG_DEFAULT();
	wifi_config_t network = {.sta = {.ssid = NETWORK_NAME, .password = NETWORK_PASSWORD}};
	ESP_ERROR_CHECK(nvs_flash_init());
	ESP_ERROR_CHECK(esp_netif_init());
	ESP_ERROR_CHECK(esp_event_loop_create_default());
	esp_netif_create_default_wifi_sta();
	ESP_ERROR_CHECK(esp_event_handler_register(WIFI_EVENT, ESP_EVENT_ANY_ID, on_network, NULL));
	ESP_ERROR_CHECK(esp_event_handler_register(IP_EVENT, IP_EVENT_STA_GOT_IP, on_network, NULL));
	ESP_ERROR_CHECK(esp_wifi_init(&driver));
	ESP_ERROR_CHECK(esp_wifi_set_mode(WIFI_MODE_STA));
	ESP_ERROR_CHECK(esp_wifi_set_config(WIFI_IF_STA, &network));
	ESP_ERROR_CHECK(esp_wifi_start());
}

void app_main(void)
{
	start_wifi();
	puts(hf_strerror(device_run(server, CLIENT_ID, esp_random(), joined)));
}
